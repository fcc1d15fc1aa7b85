package secret

import (
	"context"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A forbidding store refuses the read by which an operator is recognized.
type forbidding struct{ clientv3.KV }

func (f forbidding) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if clientv3.OpGet(key, options...).IsCountOnly() {
		return nil, os.ErrPermission
	}
	return f.KV.Get(ctx, key, options...)
}

func TestARefusedChangeLeavesASecretAlone(t *testing.T) {
	ctx, store := deadline(t), storetest.Start(t).Client()
	before, err := set(t, store, "db", "one", "a")
	require.NoError(t, err)
	change := func(store clientv3.KV, name string, mode os.FileMode, result error) error {
		_, err := Set(ctx, store, name, time.Now(), func(s *Secret) error {
			s.Value, s.Mode = []byte("two"), mode
			return result
		})
		return err
	}
	require.ErrorContains(t, change(store, "db", 0o644, nil), "invalid mode")
	require.ErrorIs(t, change(store, "db", DefaultMode, io.EOF), io.EOF)
	require.ErrorIs(t, change(forbidding{store}, "db", DefaultMode, nil), os.ErrPermission)
	require.Equal(t, CheckName("../db"), change(store, "../db", DefaultMode, io.EOF))
	require.Equal(t, CheckName("../db"), Delete(ctx, store, "../db"))
	require.ErrorContains(t, Delete(ctx, store, "d"), "no secret is named")
	_, err = List(ctx, forbidding{store})
	require.ErrorIs(t, err, os.ErrPermission)
	after, err := List(ctx, store)
	require.NoError(t, err)
	require.Len(t, after, 1)
	require.Equal(t, before.Version, after[0].Version)

	_, err = store.Put(ctx, layout.SecretValues+"other", valueKeys.At("other").Encode(Secret{Spec: before}))
	require.NoError(t, err)
	_, err = List(ctx, store)
	require.ErrorContains(t, err, "cannot decode the secret other")
}
