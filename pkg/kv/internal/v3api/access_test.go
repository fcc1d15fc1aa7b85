package v3api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/metadata"

	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

func TestALeaseIsAsPrivateAsItsKeys(t *testing.T) {
	s, client := start(t, Config{})
	callers, err := identity.New(s, identity.Config{Cost: bcrypt.MinCost})
	require.NoError(t, err)
	a := &api{Server: s, config: Config{Callers: callers}}
	succeeds := func(_ any, err error) { require.NoError(t, err) }
	lease, err := client.Grant(t.Context(), 1000)
	require.NoError(t, err)
	empty, err := client.Grant(t.Context(), 1000)
	require.NoError(t, err)
	succeeds(client.Put(t.Context(), "pay/1", "", clientv3.WithLease(lease.ID)))
	id, keys := int64(lease.ID), [][]byte{[]byte("pay/1")}

	p, err := policy.Parse([]byte(`{"format":1,"admin":"admin","anonymous":"guest","rules":[{"prefix":"","read":["guest"]},{"prefix":"pay/"}]}`))
	require.NoError(t, err)
	rights, err := p.Rights(nil)
	require.NoError(t, err)
	guest := policy.With(t.Context(), rights)
	require.ErrorContains(t, a.mayRenew(guest, id), "permission denied")
	require.ErrorContains(t, a.mayReadAll(guest, keys), "permission denied")
	require.NoError(t, a.maySeeLease(guest, id), "only users are kept from the IDs")

	succeeds(client.UserAdd(t.Context(), "root", "pw"))
	succeeds(client.UserGrantRole(t.Context(), "root", "root"))
	succeeds(client.UserAdd(t.Context(), "bob", "pw"))
	succeeds(client.AuthEnable(t.Context()))
	for user, want := range map[string]error{"root": nil, "bob": rpctypes.ErrGRPCPermissionDenied} {
		token, err := callers.Login(t.Context(), user, "pw")
		require.NoError(t, err)
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("token", token))
		require.ErrorIs(t, a.mayRenew(ctx, id), want)
		require.ErrorIs(t, a.mayReadAll(ctx, keys), want)
		require.ErrorIs(t, a.maySeeLease(ctx, id), want)
	}
	require.ErrorIs(t, a.mayRenew(t.Context(), int64(empty.ID)), rpctypes.ErrGRPCUserEmpty)
}
