package run

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARecoveryKeepsKeysRevoked(t *testing.T) {
	store := storetest.Start(t).Client()
	ca, err := pki.NewCA(nil)
	require.NoError(t, err)
	whole, err := ca.Encode()
	require.NoError(t, err)
	trust, err := json.Marshal(registry.Trust{Serial: 1, CAs: pki.Encode(pki.Certificates(whole)...)})
	require.NoError(t, err)
	const settings = `{"maxReplicas": 3, "certLifetime": 86400000000000, "replicas": {"n1": "192.0.2.1"}}`
	for key, value := range map[string]string{layout.CAKeys: whole, layout.Trust: string(trust), layout.FormatKey: layout.Format, layout.Settings: settings} {
		_, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	r := Runner{Status: &appstatus.Reader{Store: store}, Reader: &facts.Reader{Catalog: &catalog.Catalog{Cache: records.New()}}}
	r.groups().Backups = &project.ClusterBackup{}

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
