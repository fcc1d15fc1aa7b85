package catalog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/storetest"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

func TestARevisionDependsOnItsClaim(t *testing.T) {
	store := storetest.Start(t).Client()
	c, err := Open(t.Context(), store, nil)
	require.NoError(t, err)
	err = c.withClaim(t.Context(), store, "shop", nil, func(ctx context.Context, _ transfer.Claim) error {
		_, err := store.Delete(ctx, transfer.ClaimKey("shop"), clientv3.WithPrefix())
		require.NoError(t, err)
		_, _, err = c.Set(ctx, c.Draft("shop", []byte("variant: fcos\nversion: 1.5.0\n")), "alice")
		return err
	})
	require.ErrorIs(t, err, ErrStale)
	_, stored, err := c.Set(t.Context(), c.Draft("shop", []byte("variant: fcos\nversion: 1.5.0\n")), "alice")
	require.NoError(t, err)
	require.True(t, stored)
}
