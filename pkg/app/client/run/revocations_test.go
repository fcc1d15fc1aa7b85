package run

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const settings = `{"maxReplicas": 3, "certLifetime": 86400000000000, "replicas": {"n1": "192.0.2.1"}}`

// newCluster has a destination for its backups, so that a recovery does not set one.
func newCluster(t *testing.T) Runner {
	store := storetest.Start(t).Client()
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	whole, err := ca.Encode()
	require.NoError(t, err)
	trust, err := json.Marshal(registry.Trust{Serial: 1, CAs: pki.Encode(pki.Certificates(whole)...)})
	require.NoError(t, err)
	for key, value := range map[string]string{layout.CAKeys: whole, layout.Trust: string(trust), layout.FormatKey: layout.Format, layout.Settings: settings} {
		_, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	r := Runner{Status: &appstatus.Reader{Store: store}, Reader: &facts.Reader{Catalog: &catalog.Catalog{Cache: records.New()}}}
	r.groups().Backups = &project.ClusterBackup{}
	return r
}

func TestARecoveryKeepsKeysRevoked(t *testing.T) {
	r := newCluster(t)
	store := r.Status.Store
	digest := bytes.Repeat([]byte{1}, 32)
	name, fingerprint := hex.EncodeToString(digest), "SHA256:"+base64.RawStdEncoding.EncodeToString(digest)
	record, err := json.Marshal(revocation.Record{Key: fingerprint, IsRevoked: true})
	require.NoError(t, err)
	from := savedcluster.Cluster{Settings: json.RawMessage(settings), RevokedKeys: map[string]json.RawMessage{name: record}}
	from.VolumeKeys = map[string]json.RawMessage{"n1/ab": json.RawMessage(`{"node": "n1", "key": "generated"}`)}
	from.Upgrades = json.RawMessage(`{"strategy": {"soak": 5}}`)
	restore := func() (stored revocation.Record) {
		require.NoError(t, r.RestoreBase(t.Context(), from, project.ClusterBackup{}, plan.Recovery{}))
		reply, err := store.Get(t.Context(), layout.RevokedKeys+name)
		require.NoError(t, err)
		require.Len(t, reply.Kvs, 1)
		require.NoError(t, json.Unmarshal(reply.Kvs[0].Value, &stored))
		return stored
	}
	require.Equal(t, revocation.Record{Key: fingerprint, IsRevoked: true}, restore())
	volumeKeys, err := escrow.VolumeKeys(t.Context(), store)
	require.NoError(t, err)
	require.Equal(t, []escrow.VolumeKey{{Node: "n1", Key: "generated"}}, volumeKeys)
	state, err := upgrades.Read(t.Context(), store)
	require.NoError(t, err)
	require.EqualValues(t, 5, state.Orders.Strategy.Soak, "the strategy of upgrades comes back too")

	require.NoError(t, r.StoreRevocations(t.Context(), []revocation.Record{{Key: fingerprint}}))
	require.False(t, restore().IsRevoked, "a recovery that goes on keeps what the owner has decided since")
}

func TestARecoveryWritesTheRowsThatAreSaved(t *testing.T) {
	r, ctx := newCluster(t), t.Context()
	one, err := json.Marshal(secret.Secret{Spec: secret.Spec{Name: "key", Mode: secret.DefaultMode}, Value: []byte("value")})
	require.NoError(t, err)
	from := savedcluster.Cluster{
		Settings: json.RawMessage(`{"maxReplicas": 5, "certLifetime": 86400000000000}`), Upgrades: json.RawMessage(`{}`),
		Events: json.RawMessage(`[{"verb": "set"}]`), Secrets: map[string]json.RawMessage{"key": one},
	}
	var want []string
	for _, row := range layout.Table() {
		if row.Saving == layout.Copied {
			values, _ := from.CopyOf(row)
			*values = map[string]json.RawMessage{"name": json.RawMessage(`{}`)}
		}
		if row.Saving != layout.NotSaved && row.Saving != layout.Consulted {
			want = append(want, row.Key)
		}
	}
	before, err := registry.FormatKey.Read(ctx, r.Status.Store)
	require.NoError(t, err)
	require.NoError(t, r.RestoreBase(ctx, from, project.ClusterBackup{}, plan.Recovery{}))
	require.NoError(t, r.RestoreNotifications(ctx, json.RawMessage(`{"delay": 120000000000, "declined": true}`)))
	require.NoError(t, following.Restore(ctx, r.Status.Store, gitsource.Record{Settings: gitsource.Settings{URL: "https://git.test/a"}}))

	// The catalog writes these, as in a deploy. GroupRollouts follows from Specs.
	written := map[string]bool{layout.Specs: true, layout.Documents: true, layout.Definitions: true, layout.GroupRollouts: true, layout.Pauses: true, layout.Backups: true}
	entries, _, err := keyspace.Map[[]byte](layout.Reserved).Fetch(ctx, r.Status.Store)
	require.NoError(t, err)
	for _, e := range entries {
		if e.Revision > before.ReadAt {
			written[layout.RowOf(layout.Reserved+e.Name).Key] = true
		}
	}
	delete(written, layout.SecretIndex) // which is made anew
	require.ElementsMatch(t, want, slices.Collect(maps.Keys(written)))
}
