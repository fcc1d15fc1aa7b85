package run

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/sshconfig/revocation"
)

func TestARecoveryKeepsKeysRevoked(t *testing.T) {
	store := storetest.Start(t).Client()
	_, err := store.Put(t.Context(), layout.Settings, "{}")
	require.NoError(t, err)
	r := Runner{Status: &appstatus.Reader{Store: store}, Reader: &facts.Reader{Catalog: &catalog.Catalog{Cache: records.New()}}}
	r.groups().Backups = &project.ClusterBackup{}

	digest := bytes.Repeat([]byte{1}, 32)
	name, fingerprint := hex.EncodeToString(digest), "SHA256:"+base64.RawStdEncoding.EncodeToString(digest)
	record, err := json.Marshal(revocation.Record{Key: fingerprint, IsRevoked: true})
	require.NoError(t, err)
	from := saved.Cluster{Settings: json.RawMessage("{}"), RevokedKeys: map[string]json.RawMessage{name: record}}
	restore := func() (stored revocation.Record) {
		require.NoError(t, r.RestoreBase(t.Context(), from, project.ClusterBackup{}, plan.Recovery{}))
		reply, err := store.Get(t.Context(), layout.RevokedKeys+name)
		require.NoError(t, err)
		require.Len(t, reply.Kvs, 1)
		require.NoError(t, json.Unmarshal(reply.Kvs[0].Value, &stored))
		return stored
	}
	require.Equal(t, revocation.Record{Key: fingerprint, IsRevoked: true}, restore())

	require.NoError(t, r.StoreRevocations(t.Context(), []revocation.Record{{Key: fingerprint}}))
	require.False(t, restore().IsRevoked, "a recovery that goes on keeps what the owner has decided since")
}
