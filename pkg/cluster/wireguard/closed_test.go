package wireguard

import (
	"errors"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

const dropUDP = `nft 'table inet hoster { chain out { type filter hook forward priority 0; udp dport 2384 counter drop; }; }'`

func TestAPairThatWasStoredAsOpenIsNotCutOff(t *testing.T) {
	l := newLab(t)
	l.sh(l.router, dropUDP)
	l.a.isStrict, l.b.isStrict = true, true
	l.a.last.Config.Peers, l.b.last.Config.Peers = []tunnel.Peer{{Name: "b"}}, []tunnel.Peer{{Name: "a"}}
	for range 2 {
		require.NoError(t, errors.Join(l.round(l.a), l.round(l.b)))
		require.True(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
	}
	l.sh(l.router, "nft delete table inet hoster")
	l.seal()
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

func TestAJoinIsClosedFromTheStart(t *testing.T) {
	l := newLab(t)
	l.sh(l.router, dropUDP)
	require.True(t, l.leaks(l.a.container, l.b.v6), "the premise")

	for range 2 { // without the keys, and with them
		require.NoError(t, l.round(l.a))
		l.requireClosed()
		require.NoError(t, l.round(l.b))
		require.False(t, l.leaks(l.b.container, l.a.v4))
		require.False(t, l.leaks(l.b.container, l.a.v6))
	}
	l.reboot(l.a)
	require.NoError(t, l.a.Do(l.a.tunnel.CloseSealed))
	l.requireClosed()

	l.sh(l.router, "nft delete table inet hoster")
	l.seal()
	require.False(t, l.crossesInClear(l.a.container, l.b.v6, 8080))
}

func TestADamagedFileBootsClosed(t *testing.T) {
	l := newLab(t)
	l.seal()
	root := l.a.tunnel.Root
	empty := func(file string) { require.NoError(t, os.WriteFile(root.Path(file), nil, 0o644)) }
	empty(tunnel.File)
	require.NoError(t, l.round(l.a))
	empty(tunnel.SpareFile)
	_, err := tunnel.Load(string(root))
	require.NoError(t, err, "a round has repaired the file")

	require.NoError(t, l.round(l.a))
	empty(tunnel.File)
	l.reboot(l.a)
	require.NoError(t, l.a.Do(l.a.tunnel.CloseSealed))
	l.requireClosed()

	empty(tunnel.SpareFile)
	state := local.State{Node: registry.Node{Address: l.a.v4, SecondAddress: l.a.v6}}
	state.Replicas = map[string]netip.Addr{"a": l.a.v4, "b": l.b.v6}
	require.NoError(t, root.Save(state))
	require.NoError(t, os.WriteFile(root.Path(hostnet.NodesFile), []byte("10.77.1.2\n10.77.2.2\n"), 0o644))
	l.reboot(l.a)
	require.True(t, l.leaks(l.a.container, l.b.v4), "the premise")
	require.NoError(t, l.a.Do(l.a.tunnel.CloseSealed))
	l.requireClosed()
}
