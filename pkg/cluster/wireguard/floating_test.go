package wireguard

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed"
)

// float gives a node two floating addresses, as the holder of their lock. The router follows, as it would an announcement.
func (l *lab) float(holder *node) []netip.Addr {
	for _, n := range []*node{l.a, l.b} {
		l.sh(n.Host, "ip address flush to 10.77.9.100; ip address flush to fd77:9::100")
	}
	l.sh(holder.Host, "ip address add 10.77.9.100/32 dev eth0; ip address add fd77:9::100/128 dev eth0 preferred_lft 0")
	l.sh(l.router, "ip route replace 10.77.9.100 via $1; ip route replace fd77:9::100 via $2", holder.v4.String(), holder.v6.String())
	v4, v6 := netip.MustParseAddr("10.77.9.100"), netip.MustParseAddr("fd77:9::100")
	l.floating = map[netip.Addr]string{v4: holder.name, v6: holder.name}
	return []netip.Addr{v4, v6}
}

func TestAFloatingAddressMovesInTheTunnel(t *testing.T) {
	eachFamily(t, func(t *testing.T, l *lab) {
		require.True(t, l.crossesInClear(l.a.container, l.float(l.b)[0], 8080), "the premise")
		l.seal()
		for _, ends := range [][2]*node{{l.a, l.b}, {l.b, l.a}, {l.a, l.b}} {
			client, holder := ends[0], ends[1]
			addresses := l.float(holder)
			require.NoError(t, l.round(client)) // one round is all that a failover takes
			require.NoError(t, l.round(holder))
			for _, floating := range addresses {
				for _, from := range []*testbed.Host{client.Host, client.container, holder.Host} {
					require.False(t, l.crossesInClear(from, floating, 5432), "to %v on %s", floating, holder.name)
				}
				require.False(t, l.crossesInClear(client.Host, floating, 8080), "to a container at %v", floating)
				require.False(t, l.crossesInClear(client.container, floating, 8080), "between containers at %v", floating)
				require.True(t, l.crossesInClear(client.Host, floating, 22), "SSH stays outside")
				require.True(t, l.crossesInClear(l.router, floating, 8080), "a client that is no node")
			}
		}
		l.reboot(l.a)
		require.NoError(t, l.a.Do(l.a.tunnel.CloseSealed))
		for floating := range l.floating {
			require.False(t, l.leaks(l.a.container, floating), "after a boot")
		}
	})
}

func TestAFloatingAddressHasTheInterfaceOfItsSubnet(t *testing.T) {
	l := newLab(t)
	l.floating = map[netip.Addr]string{netip.MustParseAddr("10.77.1.100"): "a", netip.MustParseAddr("10.77.2.100"): "b"}
	require.NoError(t, l.round(l.a))
	require.Equal(t, "eth0", l.a.last.Config.Floating[0].Interface)
	require.Empty(t, l.a.last.Config.Floating[1].Interface)
}

func TestWhatHasWaitedForAHolderIsDropped(t *testing.T) {
	l := newLab(t)
	l.seal()
	l.sh(l.a.Host, "echo 100 >/proc/sys/net/ipv4/neigh/eth0/mcast_solicit")
	floating := netip.MustParseAddr("10.77.1.100")
	conn, err := l.a.container.Dial(t.Context(), "udp", "10.77.1.100:5353")
	require.NoError(t, err)
	_, err = conn.Write([]byte(marker))
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	l.await("the packet waits", func() bool { return l.a.Shell("ip neighbor show 10.77.1.100 | grep -q INCOMPLETE") == nil })

	l.floating = map[netip.Addr]string{floating: "b"}
	require.NoError(t, l.round(l.a))
	l.sh(l.a.Host, "ip neighbor replace 10.77.1.100 lladdr 02:00:00:00:00:01 dev eth0") // as the announcement does
	l.connect(l.a.Host, l.b.v4, 22)
	require.False(t, l.sawMarker())
}
