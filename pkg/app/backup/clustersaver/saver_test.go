//go:build !client

package clustersaver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// forbidden is in each value that must not be saved.
const forbidden = "FORBIDDEN"

// A fixture is the replica n1 with a real store. It stands in for the helper process.
type fixture struct {
	*Saver
	t        *testing.T
	now      time.Time
	saves    []transfer.ClusterSave
	listing  []transfer.Snapshot
	findings []finding.Finding
	reply    func(context.Context) (transfer.Reply, error) // takes the place of a success
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, now: time.Date(2030, 1, 1, 12, 10, 0, 0, time.UTC)}
	f.Saver = &Saver{Root: local.Root(t.TempDir()), Store: storetest.Start(t).Client(), Node: "n1", Call: f.call, Log: storetest.Quiet()}
	f.Report = func(now ...finding.Finding) { f.findings = now }
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	whole, err := ca.Encode()
	require.NoError(t, err)
	trust, err := json.Marshal(registry.Trust{Serial: 1, CAs: pki.Encode(pki.Certificates(whole)...)})
	require.NoError(t, err)
	f.put(layout.CAKeys, whole)
	f.put(layout.Trust, string(trust))
	f.put(layout.FormatKey, layout.Format)
	f.put(layout.Settings, `{"maxReplicas": 3, "certLifetime": 86400000000000, "replicas": {"n1": "192.0.2.1"}}`)
	f.join("n1")
	f.set("rest:https://me:"+forbidden+"@host/", true)
	return f
}

func (f *fixture) put(key, value string, options ...clientv3.OpOption) {
	_, err := f.Store.Put(f.t.Context(), key, value, options...)
	require.NoError(f.t, err)
}

func (f *fixture) join(name string) {
	f.put(layout.Nodes+name, fmt.Sprintf(`{"name": %q, "replica": true}`, name))
	f.put(layout.Live+name, fmt.Sprintf(`{"compose": %d}`, project.BaseAbility))
}

func (f *fixture) set(destination string, savesCluster bool) {
	setting := project.ClusterBackup{Password: forbidden, SavesCluster: savesCluster}
	setting.Backup = project.Backup{Repository: destination, Schedule: "0 3 * * *", Environment: map[string]string{"KEY": forbidden}, Files: map[string][]byte{"/key": []byte(forbidden)}}
	for key, value := range map[string]project.ClusterBackup{layout.BackupsAccess: setting, layout.Backups: setting.Public()} {
		text, err := json.Marshal(value)
		require.NoError(f.t, err)
		f.put(key, string(text))
	}
}

// deploy gives a group a stable revision with a blob, and a later one that has failed. It returns the blob's digest.
func (f *fixture) deploy(name string) string {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	require.NoError(f.t, blobstore.Write(blobstore.Store{Root: f.Root}.File(name, digest), digest, strings.NewReader(name)))
	m := project.Manifest{Compose: project.Format, Source: "source", Services: []project.Entry{{DefinitionID: "web", Blobs: []string{digest}}}}
	route := project.Route{Host: "shop.test", SiteSettings: project.SiteSettings{Login: project.SiteLogin{User: "me", ID: "id"}}}
	stable, failed := rollout.Revision{Number: 1, Digest: "good", Routes: []project.Route{route}}, rollout.Revision{Number: 2, Digest: "bad"}
	f.put(string(keys.Document(name, "good")), string(m.Encode()))
	f.put(string(keys.Document(name, "bad")), forbidden)
	f.put(string(keys.Password(name, "id")), "hash")
	for id, definition := range map[string]string{savedcluster.Salt: "s", "source": "c", "web": "w", "unused": forbidden} {
		f.put(string(keys.Definition(name, id)), definition)
	}
	f.put(layout.Specs+name, keys.Specs.At(name).Encode(rollout.Group{Revisions: []rollout.Revision{stable, failed}}))
	f.put(layout.GroupRollouts+name, keys.Rollouts.At(name).Encode(rollout.Rollout{Stable: stable, Target: failed, Phase: rollout.Reverted}))
	return digest
}

func (f *fixture) call(ctx context.Context, r transfer.Request) (transfer.Reply, error) {
	if r.Verb == transfer.ListCluster {
		return transfer.Reply{Snapshots: f.listing}, nil
	}
	f.saves = append(f.saves, *r.Cluster)
	if f.reply != nil {
		return f.reply(ctx)
	}
	return transfer.Reply{Snapshots: []transfer.Snapshot{{ID: "id", Time: f.last().Time}}}, nil
}

func (f *fixture) last() savedcluster.Cluster {
	c, err := savedcluster.Decode(bytes.NewReader(f.saves[len(f.saves)-1].File))
	require.NoError(f.t, err)
	return c
}

// after runs a round, and returns the series of its save, or "". The round's watch ends at once.
func (f *fixture) after(elapsed time.Duration) string {
	f.now = f.now.Add(elapsed)
	before := len(f.saves)
	if f.seen > 0 {
		require.NoError(f.t, f.watchChanges(f.t.Context(), 100*time.Millisecond, 0))
	}
	_, err := f.round(f.t.Context(), f.now)
	require.NoError(f.t, err)
	if len(f.saves) == before {
		return ""
	}
	return f.saves[before].By
}

func TestNothingThatAdmitsAnybodyIsSaved(t *testing.T) {
	f := newFixture(t)
	digest := f.deploy("shop")
	f.deploy(kubernetesGroup)
	secret := `{"value": "` + base64.StdEncoding.EncodeToString([]byte(forbidden)) + `"}`
	for _, key := range []string{
		layout.Tokens + "id", layout.Escrow + "n1", layout.KubernetesKeys + "secrets/a", layout.Credentials + "id", layout.KubernetesSpec,
		layout.SecretValues + kubernetesCA, layout.SecretValues + kubernetesJoin, layout.Secrets + "of-a-later-release", layout.Root + "likewise",
		"/registry/example.com/custom/a", "/own/history",
	} {
		f.put(key, secret)
	}
	f.put("/registry/namespaces/kube-system", "k8s\x00"+forbidden)
	f.put("/elsewhere/secrets/a", "k8s:enc:"+forbidden)
	lease, err := f.Store.Grant(t.Context(), 600)
	require.NoError(t, err)
	f.put("/own/leader", forbidden, clientv3.WithLease(lease.ID))
	f.put("/own/history", "now")
	f.put("zero\xff", "\x00")
	f.put(layout.SecretValues+"key", `{"name":"key"}`)
	f.put(layout.NotificationSettings, `{"webhook":"https://example.com"}`)
	f.put(layout.RevokedKeys+"ab", `{"revoked":true}`)
	f.put(layout.DeclaredLabels+"db1", `{"labels":{"role":"db"}}`)

	require.Equal(t, transfer.ByOperator, f.after(0))
	for _, text := range []string{forbidden, base64.StdEncoding.EncodeToString([]byte(forbidden)), "PRIVATE KEY", "192.0.2.1"} {
		require.NotContains(t, string(f.saves[0].File), text)
	}
	c := f.last()
	require.Equal(t, []savedcluster.Entry{{Key: []byte("/own/history"), Value: []byte("now")}, {Key: []byte("zero\xff"), Value: []byte{0}}}, c.Entries)
	require.Equal(t, map[string]json.RawMessage{"key": json.RawMessage(`{"name":"key"}`)}, c.Secrets)
	require.Equal(t, map[string]json.RawMessage{"ab": json.RawMessage(`{"revoked":true}`)}, c.RevokedKeys)
	require.Equal(t, map[string]json.RawMessage{"db1": json.RawMessage(`{"labels":{"role":"db"}}`)}, c.DeclaredLabels)
	require.Equal(t, map[string][]string{"shop": {digest}}, c.Blobs())
	require.Equal(t, map[string][]byte{savedcluster.Salt: []byte("s"), "source": []byte("c"), "web": []byte("w")}, c.Groups["shop"].Definitions)
	require.Equal(t, map[string][]byte{"id": []byte("hash")}, c.Groups["shop"].Passwords)
	require.Contains(t, string(c.Notifications), "example.com")
	require.Len(t, pki.Certificates(c.CAs), 1)
	require.True(t, c.HasKubernetes)
}

func TestTheStrategyOfUpgradesIsSaved(t *testing.T) {
	f := newFixture(t)
	f.after(0)
	f.put(layout.UpgradeOrders, `{"serial": 1, "upgrades": {"release": {"attempt": 1}}}`)
	require.Empty(t, f.after(time.Minute), "a release is not saved")
	f.put(layout.UpgradeOrders, `{"serial": 2, "paused": true, "strategy": {"soak": 5, "hold": ["n1"]}, "upgrades": {"release": {"attempt": 1}}}`)
	require.Equal(t, transfer.ByDeploy, f.after(time.Minute))
	require.JSONEq(t, `{"serial": 0, "paused": true, "strategy": {"parallel": 0, "soak": 5}}`, string(f.last().Upgrades))
	f.put(layout.UpgradeOrders, `{"serial": 3, "declared": {"options": {"hold": "n1"}}, "waiting": {"attempt": 3}}`)
	require.Equal(t, transfer.ByDeploy, f.after(time.Minute))
	require.JSONEq(t, `{"serial": 0, "strategy": {"parallel": 0}, "declared": {"options": {"hold": "n1"}}}`, string(f.last().Upgrades))
}

func TestWhenTheClusterIsSaved(t *testing.T) {
	f := newFixture(t)
	require.Equal(t, transfer.ByOperator, f.after(0))
	require.Empty(t, f.after(time.Minute), "it is idle")
	f.put(layout.Nodes+"n1", `{"name": "n1", "replica": true, "moves": 1}`)
	require.Empty(t, f.after(time.Minute), "nothing that is saved has changed")
	for _, value := range []string{"1", "2", "1"} {
		f.put(layout.SecretValues+"key", value)
		require.Equal(t, transfer.ByDeploy, f.after(time.Minute))
		require.Equal(t, value, string(f.last().Secrets["key"]))
	}

	f.put("/counter", "0")
	require.Equal(t, transfer.ByDeploy, f.after(time.Minute))
	for i := range 3 {
		f.put("/counter", fmt.Sprint(i+1))
		require.Empty(t, f.after(15*time.Minute))
	}
	require.Equal(t, transfer.ByDeploy, f.after(15*time.Minute))
	require.Equal(t, "3", string(f.last().Entries[0].Value))

	require.Equal(t, transfer.BySchedule, f.after(24*time.Hour))
	require.Empty(t, f.after(time.Hour))
	for i, save := range f.saves {
		require.Equal(t, i == 0, save.MayCreate)
		require.Equal(t, i == 0 || i == len(f.saves)-1, save.NeedsUpkeep)
	}
	f.Saver = &Saver{Root: f.Root, Store: f.Store, Node: f.Node, Call: f.call, Report: f.Report, Log: f.Log}
	require.Empty(t, f.after(time.Minute), "noded has restarted")
}

func TestWhoSaves(t *testing.T) {
	f := newFixture(t)
	f.set("s3:bucket", false)
	require.Empty(t, f.after(0), "the setting is of release 0.7.0")
	require.Empty(t, f.findings)
	f.set("s3:bucket", true)
	require.NotEmpty(t, f.after(0))
	f.join("n0")
	f.set("s3:other", true)
	require.Empty(t, f.after(0), "one replica is enough")

	f.set("/srv/backups", true)
	f.reply = func(context.Context) (transfer.Reply, error) { return transfer.Reply{LacksDirectory: true}, nil }
	require.NotEmpty(t, f.after(0), "each may have its own directory")
	require.Empty(t, f.findings)
	f.put(layout.Nodes+"n0", `{"name": "n0"}`) // no replica any more
	f.after(0)
	require.Contains(t, f.findings[0].Cause, "no replica has the directory")

	f.set("s3:bucket", false)
	f.after(0)
	require.Contains(t, f.findings[0].Cause, "no longer saves itself")
	f.set("s3:bucket", true)
	f.put(layout.Recovery, `{"rehearsal": true}`)
	require.Empty(t, f.after(0))
	require.Empty(t, f.findings)
}

func TestAFailedOrLateSaveIsAProblem(t *testing.T) {
	f := newFixture(t)
	f.reply = func(context.Context) (transfer.Reply, error) { return transfer.Reply{}, errors.New("no route") }
	require.NotEmpty(t, f.after(0))
	require.Empty(t, f.after(time.Second))
	require.NotEmpty(t, f.after(firstRetry))
	require.Equal(t, []finding.Finding{newFinding(finding.Problem, "the last run has failed: no route")}, f.findings)
	f.reply = nil
	require.NotEmpty(t, f.after(2*firstRetry))
	require.Empty(t, f.findings)

	late, report := make(chan finding.Finding, 1), f.Report
	f.patience, f.Report = time.Millisecond, func(now ...finding.Finding) {
		for _, one := range now {
			if strings.Contains(one.Cause, "has not ended") {
				late <- one
			}
		}
	}
	f.reply = func(ctx context.Context) (transfer.Reply, error) {
		require.Equal(t, finding.Problem, (<-late).Severity)
		f.set("s3:other", true)
		<-ctx.Done()
		return transfer.Reply{}, ctx.Err()
	}
	require.NotEmpty(t, f.after(24*time.Hour))
	f.reply, f.patience, f.Report = nil, 0, report
	require.Equal(t, transfer.ByOperator, f.after(0))
	require.Empty(t, f.findings)
}

func TestOneDamagedItemLeavesTheRestSaved(t *testing.T) {
	f := newFixture(t)
	f.deploy("blog")
	f.deploy("shop")
	_, err := f.Store.Delete(t.Context(), string(keys.Definition("blog", "web")))
	require.NoError(t, err)
	for i := range savedcluster.MaxEntryBytes >> 20 {
		f.put(fmt.Sprint("/large/", i), strings.Repeat("x", 1<<20))
	}
	f.after(0)
	require.Len(t, f.last().Groups, 1)
	require.Regexp(t, "lacks blog.*lacks your own entries", f.last().Gaps)
	require.Empty(t, f.last().Entries)
	require.Contains(t, f.findings[0].Cause, "it lacks blog")
}

func TestASaveNamesWhatItReplacesAndWhatIsPending(t *testing.T) {
	f := newFixture(t)
	f.deploy("shop")
	f.put(layout.Recovery, `{"snapshot": "earlier", "replaces": [{"id": "lost"}], "pending": ["blog", "shop"]}`)
	f.put(layout.SavedRecords+"removed", `{"cluster": "before-a-restore"}`)
	f.after(0)
	f.after(24 * time.Hour)
	require.Len(t, f.saves, 2)
	c := f.last()
	require.Equal(t, []savedcluster.Ancestor{{ID: "lost"}, {ID: "before-a-restore", Time: f.now.Add(-24 * time.Hour)}}, c.Replaces)
	require.Equal(t, []string{"blog"}, c.Pending)
	require.Equal(t, "earlier", c.PendingIn)
}

func TestAChangeDuringASaveIsSavedNext(t *testing.T) {
	f := newFixture(t)
	f.put(layout.SecretValues+"key", "1")
	f.reply = func(ctx context.Context) (transfer.Reply, error) {
		f.reply = nil
		_, err := f.Store.Delete(ctx, layout.SecretValues+"key")
		return transfer.Reply{Snapshots: []transfer.Snapshot{{ID: "id", Time: f.last().Time}}}, err
	}
	f.after(0)
	require.Len(t, f.last().Secrets, 1)
	require.Equal(t, transfer.ByDeploy, f.after(time.Second))
	require.Empty(t, f.last().Secrets)
}

func TestAGroupWhoseRecordIsDamagedIsNamed(t *testing.T) {
	for _, prefix := range []string{layout.Specs, layout.GroupRollouts} {
		f := newFixture(t)
		f.deploy("shop")
		f.put(prefix+"shop", "{")
		f.after(0)
		require.Regexp(t, "it lacks shop", f.last().Gaps)
	}
}

func TestTheKeyOfAVolumeIsSavedAtOnce(t *testing.T) {
	f := newFixture(t)
	require.NotEmpty(t, f.after(0))
	f.put(layout.VolumeKeys+"n1/ab", `{"key":"generated"}`)
	require.NotEmpty(t, f.after(time.Minute))
	require.Equal(t, map[string]json.RawMessage{"n1/ab": json.RawMessage(`{"key":"generated"}`)}, f.last().VolumeKeys)
}

func TestEventsAreSavedButCauseNoSave(t *testing.T) {
	f := newFixture(t)
	require.NotEmpty(t, f.after(0))
	require.NoError(t, events.Record(t.Context(), f.Store, events.Event{Author: "dana", Verb: "exec", Target: "group/shop/web"}))
	f.isCompared = false
	require.Empty(t, f.after(time.Minute))
	f.deploy("shop")
	require.NotEmpty(t, f.after(time.Minute))
	var saved []events.Event
	require.NoError(t, json.Unmarshal(f.last().Events, &saved))
	require.Equal(t, []string{"exec", "set"}, []string{saved[len(saved)-2].Verb, saved[len(saved)-1].Verb})
}

func TestTheFollowedRepositoryIsSavedAtOnce(t *testing.T) {
	f := newFixture(t)
	require.NotEmpty(t, f.after(0))
	f.put(layout.FollowSettings, `{"url": "https://git.test/fleet", "approval": {"commit": "a"}}`)
	f.put(layout.FollowState, `{"applied": {"id": "b"}}`)
	require.NotEmpty(t, f.after(time.Minute))
	saved := f.last().Following
	require.Equal(t, "https://git.test/fleet", saved.Settings.URL)
	require.Equal(t, "b", saved.State.Applied.ID)
	require.Zero(t, saved.Settings.Approval)
}
