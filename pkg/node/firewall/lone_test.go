package firewall

import (
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestTheLastPeersAreRemembered(t *testing.T) {
	var s solitude
	var all []netip.Addr
	for n := range 2 * maxFormerPeers {
		all = append(all, address(n))
		s = s.withPeers([]netip.Addr{address(200), address(n)})
		require.Subset(t, s.Peers, []netip.Addr{address(200), address(n), address(max(0, n-maxFormerPeers+2))})
		require.LessOrEqual(t, len(s.Peers), maxFormerPeers)
	}
	require.Equal(t, s, s.withPeers(nil))
	require.Equal(t, s, s.withPeers(all))
}

func TestOnlyTheOnlyReplicaClosesItsPorts(t *testing.T) {
	h := Host{Root: t.TempDir()}
	require.NoError(t, os.MkdirAll(h.path(local.Dir), 0o700))
	state := local.State{Node: registry.Node{Replica: true}, Settings: registry.Settings{Replicas: map[string]netip.Addr{"a": address(1)}}}
	isClosed := func() bool {
		require.NoError(t, local.Root(h.Root).Save(state))
		return h.membership(nil).solitude.IsClosed
	}
	require.False(t, isClosed(), "after an upgrade, until noded has decided")
	require.NoError(t, h.SetClusterPorts(true, nil))
	require.True(t, isClosed())
	state.Node.Replica = false
	require.False(t, isClosed(), "a watcher")
	state.Node.Replica, state.Replicas["b"] = true, address(2)
	require.False(t, isClosed(), "a second replica has joined under release 0.8.0")
}
