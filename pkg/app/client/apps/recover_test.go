package apps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/clustersaver"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	clusterevents "github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has examples of `nodectl install --restore`, from what the real saver has read in another cluster.

// found gives the store the keys that `nodectl init` writes.
func (c *cluster) found() {
	ca, err := pki.NewCA(nil)
	require.NoError(c.t, err)
	whole, err := ca.Encode()
	require.NoError(c.t, err)
	c.put(layout.CAKeys, []byte(whole))
	c.put(layout.Trust, encode(registry.Trust{Serial: 1, CAs: pki.Encode(pki.Certificates(whole)...)}))
	c.put(layout.FormatKey, []byte(layout.Format))
	c.put(layout.Settings, encode(registry.Settings{MaxReplicas: 3, CertLifetime: registry.DefaultCertLifetime, Replicas: map[string]netip.Addr{"n1": netip.MustParseAddr("127.0.0.1")}}))
}

// save returns what a destination has of the cluster.
func (c *cluster) save() *SavedCluster {
	setting := project.ClusterBackup{Backup: project.Backup{Schedule: "@daily", Repository: "s3:all", Image: new(image("restic", "1"))}, Password: "secret", SavesCluster: true}
	c.put(layout.Backups, encode(setting.Public()))
	c.put(layout.BackupsAccess, encode(setting))
	node := lists.First(nodeNames, func(name string) bool { return c.nodes[name] != nil && !c.nodes[name].isDown })
	c.put(layout.Live+node, encode(registry.Status{Compose: project.BaseAbility}))
	ctx, end := context.WithTimeout(c.t.Context(), deadline)
	defer end()
	var file []byte
	s := clustersaver.Saver{Root: local.Root(c.t.TempDir()), Store: c.store, Node: node, Log: storetest.Quiet()}
	s.Call = func(_ context.Context, r transfer.Request) (transfer.Reply, error) {
		if r.Cluster != nil {
			file = r.Cluster.File
			end()
		}
		return transfer.Reply{}, nil
	}
	s.Report = func(all ...finding.Finding) { require.Empty(c.t, all) }
	s.Run(ctx)
	read, err := savedcluster.Decode(bytes.NewReader(file))
	require.NoError(c.t, err)
	r := &SavedCluster{Cluster: read, Snapshot: transfer.Snapshot{ID: "saved", Time: read.Time}, Setting: setting, Snapshots: map[string][]transfer.Snapshot{}}
	for _, made := range c.snapshots {
		r.Snapshots["shop/db"] = append(r.Snapshots["shop/db"], made.Snapshot)
	}
	return r
}

// lostShop returns a cluster with a secret, and the row 1 in its snapshot.
func lostShop(t *testing.T) *cluster {
	lost := newShop(t)
	lost.found()
	lost.setSecret("first")
	return lost
}

func (c *cluster) setSecret(value string) {
	_, err := secret.Set(c.t.Context(), c.store, "token", time.Now(), func(s *secret.Secret) error {
		s.Value = []byte(value)
		return nil
	})
	require.NoError(c.t, err)
}

// heir returns an empty cluster that reaches the snapshots of another.
func (c *cluster) heir(t *testing.T) *cluster {
	heir := newCluster(t)
	heir.found()
	heir.delete(layout.SecretIndex + "token")
	heir.snapshots, heir.rows = append(heir.snapshots, c.snapshots...), 100
	return heir
}

// newClient collects its output in the test's log.
func (c *cluster) newClient() *Client {
	var printing sync.Mutex
	say := func(line string) {
		printing.Lock()
		defer printing.Unlock()
		c.t.Log(line)
		if strings.HasPrefix(line, "https: ") { // the coordinator deletes the reports of a proxy that it does not know
			_ = c.certify(c.t.Context()) // the judge would miss them
		}
	}
	return &Client{
		Store: c.kvd.Client(), Access: c.access, Nodes: c, Author: "test", Say: say, Warn: say,
		Table: func(*Change) error { return nil }, Progress: func(int64, int64) {}, patience: time.Nanosecond,
	}
}

// A desk is a Workstation whose own steps only say that they were taken. It fails at the actions in stopsAt.
type desk struct {
	client  *Client
	stopsAt []succession.Action
	taken   []succession.Action
}

var errStopped = errors.New("the test has stopped here")

func (d *desk) Connect(ctx context.Context, use func(context.Context, *Client) error) error {
	return use(ctx, d.client)
}

func (d *desk) Take(_ *Procedure, step succession.Step) error {
	if slices.Contains(d.stopsAt, step.Action) {
		return errStopped
	}
	d.taken = append(d.taken, step.Action)
	return nil
}

// restoreWith returns the report's lines, and what makes the command fail.
func restoreWith(ctx context.Context, client *Client, from *SavedCluster) (string, error) {
	return restoreTo(ctx, client, from, RecoveryOptions{Node: "n2"})
}

func restoreTo(ctx context.Context, client *Client, from *SavedCluster, o RecoveryOptions) (string, error) {
	p, err := PlanRestore(from, o, nil)
	if err != nil {
		return "", err
	}
	err = p.Run(ctx, &desk{client: client})
	return strings.Join(p.Report.Lines(client.Words), "\n"), err
}

func (c *cluster) recover(from *SavedCluster) error {
	report, err := restoreWith(c.t.Context(), c.newClient(), from)
	c.t.Log(report)
	c.settle()
	return err
}

// problems returns the lines of `nodectl problems`.
func (c *cluster) problems() string {
	found, err := overview.Read(c.t.Context(), c.store)
	require.NoError(c.t, err)
	groups, err := records.List(c.t.Context(), c.store)
	require.NoError(c.t, err)
	return fmt.Sprint(found.Problems(groups))
}

func TestAnApplicationThatIsNotBackIsAmongTheProblems(t *testing.T) {
	lost := lostShop(t)
	from, heir := lost.save(), lost.heir(t)
	snapshots := from.Snapshots
	from.Snapshots = nil
	require.ErrorContains(t, heir.recover(from), "not back: shop")
	require.Contains(t, heir.problems(), "it is not back from the backups")
	from.Snapshots = snapshots
	require.NoError(t, heir.recover(from))
	require.NotContains(t, heir.problems(), "not back")
}

func TestTheEventsComeBackBeforeThoseOfTheRecovery(t *testing.T) {
	lost := lostShop(t)
	require.NoError(t, clusterevents.Record(t.Context(), lost.store, clusterevents.Event{Author: "dana", Verb: "exec", Target: "group/shop/db"}))
	from, heir := lost.save(), lost.heir(t)
	require.NoError(t, heir.recover(from))
	all, _, err := clusterevents.List(t.Context(), heir.store)
	require.NoError(t, err)
	at := slices.IndexFunc(all, clusterevents.Filter{Author: "dana", Verb: "exec"}.Matches)
	require.Positive(t, at)
	require.Equal(t, at+1, all[at].Restored)
	require.Zero(t, all[len(all)-1].Restored)
}

// A dyingKV ends a command after some of its writes.
type dyingKV struct {
	clientv3.KV
	left atomic.Int64
	kill func()
}

type dyingTxn struct {
	clientv3.Txn
	kv     *dyingKV
	writes bool
}

func (kv *dyingKV) Txn(ctx context.Context) clientv3.Txn {
	return &dyingTxn{Txn: kv.KV.Txn(ctx), kv: kv}
}

func (t *dyingTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	t.Txn = t.Txn.If(conditions...)
	return t
}

func (t *dyingTxn) Then(ops ...clientv3.Op) clientv3.Txn {
	for _, op := range ops {
		t.writes = t.writes || op.IsPut() || op.IsDelete()
	}
	t.Txn = t.Txn.Then(ops...)
	return t
}

func (t *dyingTxn) Else(ops ...clientv3.Op) clientv3.Txn {
	t.Txn = t.Txn.Else(ops...)
	return t
}

func (t *dyingTxn) Commit() (*clientv3.TxnResponse, error) {
	reply, err := t.Txn.Commit()
	if err == nil && reply.Succeeded && t.writes && t.kv.left.Add(-1) == 0 {
		t.kv.kill()
	}
	return reply, err
}

// interrupt runs a command until it has made some writes, and reports whether it has got that far.
func (c *cluster) interrupt(writes int, command func(context.Context, *Client)) bool {
	ctx, kill := context.WithTimeout(c.t.Context(), deadline)
	defer kill()
	client := c.newClient()
	kv := &dyingKV{KV: client.Store.KV, kill: kill}
	kv.left.Store(int64(writes))
	client.Store.KV = kv
	command(ctx, client)
	c.settle()
	return kv.left.Load() <= 0
}

func (c *cluster) secret() string {
	reply, err := c.store.Get(c.t.Context(), layout.SecretValues+"token")
	require.NoError(c.t, err)
	require.Len(c.t, reply.Kvs, 1, "the secret is missing")
	s, err := savedcluster.Cluster{Secrets: map[string]json.RawMessage{"token": reply.Kvs[0].Value}}.Secret("token")
	require.NoError(c.t, err)
	return string(s.Value)
}

func TestARecoveryGoesOnAfterEachOfItsWrites(t *testing.T) {
	lost := lostShop(t)
	from := lost.save()
	for writes, isInterrupted := 1, true; isInterrupted; writes++ {
		require.True(t, t.Run(fmt.Sprint(writes), func(t *testing.T) {
			c := lost.heir(t)
			isInterrupted = c.interrupt(writes, func(ctx context.Context, client *Client) {
				_, _ = restoreWith(ctx, client, from) // the repetition counts
			})
			c.locked(c.write)
			require.NoError(t, c.recover(from))
			require.Equal(t, append([]int{1}, c.written...), c.view().Rows)
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
			require.Equal(t, "first", c.secret())
		}))
	}
}

func TestARecoveryTakesTheDataOfItsPlanWhateverTheClocksSay(t *testing.T) {
	lost := lostShop(t)
	lost.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	lost.snapshots[1].Time = time.Now().Add(time.Hour)
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	require.Equal(t, []int{1, 2}, c.view().Rows)
}

func TestARepeatedRecoveryNamesAServiceThatItHasGivenUp(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	c.locked(func() { c.broken = "web" })
	require.ErrorContains(t, c.recover(from), "back, but not working: shop")
	c.reset()
	require.ErrorContains(t, c.recover(from), "back, but not working: shop")
	c.succeed(yes(plan.Intent{Verb: plan.Start}))
	require.NoError(t, c.recover(from))
	c.succeed(yes(plan.Intent{Verb: plan.Stop, Services: []string{"web"}}))
	require.NoError(t, c.recover(from), "that was the owner")
}

func TestARepeatedRecoveryJudgesWhatIsBack(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	c.locked(func() { c.exited = "web" })
	require.ErrorContains(t, c.recover(from), "back, but not working: shop")
}

func TestARecoveryTriesAgainAfterAFailure(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	c.locked(func() { c.loadsFail = true })
	require.ErrorContains(t, c.recover(from), "not back: shop")
	require.Empty(t, c.view().Running)
	c.reset()
	require.NoError(t, c.recover(from))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestTheOnlyRestoredServiceStaysStoppedIfItFails(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	c.locked(func() { c.broken = "db" })
	require.ErrorContains(t, c.recover(from), "back, but not working: shop")
	require.Contains(t, c.problems(), "it runs without db")
	require.Len(t, c.snapshots, len(lost.snapshots), "data on which it fails must not become the latest backup")
	c.reset()
	c.succeed(yes(plan.Intent{Verb: plan.Start}))
	require.Equal(t, []int{1}, c.view().Rows)
	require.NoError(t, c.recover(from))
}

func TestARecoveryEndsWithABackup(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	require.Len(t, c.snapshots, len(lost.snapshots)+1)
}

func TestARecoveryNamesTheJobsThatHaveFallenDue(t *testing.T) {
	lost := lostShop(t)
	for at := range lost.snapshots {
		lost.snapshots[at].Time = lost.snapshots[at].Time.Add(-25 * time.Hour)
	}
	from, c := lost.save(), lost.heir(t)
	report, err := restoreWith(t.Context(), c.newClient(), from)
	require.NoError(t, err)
	require.Regexp(t, "shop: the job cron was due at .* 00:00 UTC.*'appctl run-job -p shop cron'", report)
}

func TestAnApplicationThatIsGivenUpIsNotMissed(t *testing.T) {
	lost := lostShop(t)
	from := lost.save()
	from.Snapshots = nil
	for name, giveUp := range map[string]func(*cluster){
		"it has come from the project": func(c *cluster) {
			c.succeed(firstRestore(func(*file) {}))
			c.succeed(yes(plan.Intent{Verb: plan.Remove}))
		},
		"the cluster has never had it": func(c *cluster) {
			wasPending, err := c.newClient().GiveUp(t.Context(), plan.Intent{Verb: plan.Remove, Application: "shop"})
			require.NoError(t, err)
			require.True(t, wasPending)
		},
	} {
		c := lost.heir(t)
		require.ErrorContains(t, c.recover(from), "not back: shop", name)
		giveUp(c)
		require.NotContains(t, c.problems(), "not back", name)
		require.NoError(t, c.recover(from), name)
		require.Empty(t, c.view().Running, name)
		again, err := c.newClient().PlanRestore(t.Context(), from, RecoveryOptions{Node: "n2"}, nil)
		require.NoError(t, err, name)
		require.Contains(t, again.Recovery.Rows(time.Now())[1], "was removed", name)
	}
}

func TestWhatWasStoppedComesBackStoppedWithItsData(t *testing.T) {
	lost := lostShop(t)
	lost.succeed(yes(plan.Intent{Verb: plan.Stop}))
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	require.Empty(t, c.view().Running)
	c.succeed(yes(plan.Intent{Verb: plan.Start}))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestARecoveryRestoresTheSecretsAlthoughTheOwnerHasGoneAhead(t *testing.T) {
	lost := lostShop(t)
	from := lost.save()
	for want, goAhead := range map[string]func(*cluster){"first": (*cluster).setBackups, "own": func(c *cluster) { c.setSecret("own") }} {
		t.Run(want, func(t *testing.T) {
			c := lost.heir(t)
			c.interrupt(2, func(ctx context.Context, client *Client) {
				_, _ = restoreWith(ctx, client, from) // it has written only its debts and its record
			})
			goAhead(c)
			require.NoError(t, c.recover(from))
			require.Equal(t, want, c.secret())
		})
	}
}

func TestARecoveryNamesWhatTheSavedClusterLacks(t *testing.T) {
	lost := lostShop(t)
	lost.put(layout.SecretValues+"other", []byte("{"))
	p, err := lost.save().Plan(plan.Successor{Name: "n2"}, RecoveryOptions{})
	require.NoError(t, err)
	require.Contains(t, strings.Join(p.Notes(), "\n"), "it lacks the secret other")
}

func TestAnEarlierStateGetsNoDataThatItsServerHasSavedAfterItsReplacement(t *testing.T) {
	lost := lostShop(t)
	lost.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	lost.snapshots[1].Time = time.Now().Add(time.Hour)
	from := lost.save()
	next := savedcluster.Cluster{ID: "next", Replaces: from.Cluster.Descent(time.Now().Add(time.Minute))}
	from.others = []transfer.Snapshot{{Tags: next.Tags(transfer.ByOperator)}}
	planned := func() *plan.GroupRecovery {
		p, err := from.Plan(plan.Successor{Name: "n2"}, RecoveryOptions{})
		require.NoError(t, err)
		return p.Find("shop")
	}
	require.Contains(t, planned().Obstacle, "--data-from "+lost.snapshots[0].ID[:8])
	from.Snapshot.Time = time.Now().Add(2 * time.Minute)
	require.Equal(t, lost.snapshots[1].ID, planned().Sources[0].ID, "the operator has chosen a state of the server that came back")
}

func TestADirectoryThatCouldNotBeReadMayHaveBackups(t *testing.T) {
	lost := lostShop(t)
	lost.succeed(deploy(func(f *file) { f.Repository = "/srv/backups" }))
	from := lost.save()
	from.Snapshots = nil
	require.Empty(t, from.OwnRepositories())
	from.Unlisted = map[string]error{"shop/db": errors.New("the server cannot pull restic")}
	require.Equal(t, []string{"/srv/backups"}, from.OwnRepositories())
}

func TestThePlanForBackupsSaysThatKubernetesIsNotSaved(t *testing.T) {
	c := newCluster(t)
	c.setBackups()
	summary := func() string {
		b, err := c.newClient().Backups(t.Context())
		require.NoError(t, err)
		return strings.Join(b.Summary(), "\n")
	}
	require.NotContains(t, summary(), "Kubernetes")
	c.put(layout.KubernetesSetup+"spec", []byte("{}"))
	require.Contains(t, summary(), "Kubernetes")
}
