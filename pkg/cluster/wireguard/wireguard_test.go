package wireguard

import (
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
	"github.com/corebox-os/corebox/pkg/testbed"
)

// eachFamily runs a test with the tunnel's packets in IPv4, and in IPv6.
func eachFamily(t *testing.T, test func(*testing.T, *lab)) {
	t.Parallel()
	for name, isIPv6 := range map[string]bool{"IPv4": false, "IPv6": true} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.isIPv6 = isIPv6
			test(t, l)
		})
	}
}

func TestHostsAndContainersKeepTheirAddresses(t *testing.T) {
	eachFamily(t, func(t *testing.T, l *lab) {
		var open []net.Conn
		for _, address := range []netip.Addr{l.b.v4, l.b.v6} {
			for _, client := range []*testbed.Host{l.a.Host, l.a.container} {
				conn, _ := l.connect(client, address, 8080)
				require.True(t, l.isInClear(conn), "the premise")
				open = append(open, conn)
			}
		}
		l.seal()
		for _, conn := range open {
			require.False(t, l.isInClear(conn), "a connection from before the tunnel, from %v", conn.LocalAddr())
		}
		for to, wantSource := range map[netip.Addr]netip.Addr{l.b.v4: l.a.v4, l.b.v6: l.a.v6} {
			for _, client := range []*testbed.Host{l.a.Host, l.a.container} {
				for _, port := range []uint16{5432, 8080} {
					conn, source := l.connect(client, to, port)
					require.Equal(t, wantSource.String(), source)
					require.False(t, l.isInClear(conn), "from %v to %v", conn.LocalAddr(), conn.RemoteAddr())
				}
			}
			require.True(t, l.crossesInClear(l.a.Host, to, 22), "SSH stays outside")
			require.True(t, l.crossesInClear(l.a.Host, to, 2379), "the store stays outside")
		}
		require.False(t, l.crossesInClear(l.a.container, l.b.v4, 2380), "containers that use a port of the cluster")
	})
}

func TestASealedPairFailsClosed(t *testing.T) {
	for name, fault := range map[string]string{
		"the interface goes": `ip link delete $1`,
		"the routes go":      `ip -4 route flush table 2384; ip -6 route flush table 2384`,
		"the rules go":       `for family in -4 -6; do for priority in 2 2 4; do ip $family rule delete priority $priority || :; done; done`,
		"nftables goes":      `nft delete table ip corebox-tunnel; nft delete table ip6 corebox-tunnel`,
		"a rule comes first": `ip -4 rule add priority 0 lookup main; ip -6 rule add priority 0 lookup main`,
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			require.True(t, l.leaks(l.a.container, l.b.v4), "the premise")
			l.seal()
			l.sh(l.a.Host, fault, l.a.tunnel.Interface)
			l.requireClosed()
			if name == "a rule comes first" {
				return
			}
			l.await("the pair is repaired", func() bool { return l.a.last.Counters[l.b.last.Key].HasShakenHands })
			require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
			require.False(t, l.crossesInClear(l.a.container, l.b.v6, 8080))
		})
	}
}

// requireClosed also shows that the node a and its peer reach each other's SSH and store.
func (l *lab) requireClosed() {
	l.t.Helper()
	l.sh(l.router, "ip neighbor flush all") // so the node has to respond to ARP
	for _, to := range []netip.Addr{l.b.v4, l.b.v6} {
		require.False(l.t, l.leaks(l.a.Host, to), "from the host to %v", to)
		require.False(l.t, l.leaks(l.a.container, to), "from a container to %v", to)
	}
	l.connect(l.b.Host, l.a.v4, 2379)
	l.connect(l.b.Host, l.a.v6, 2379)
}

// reboot leaves a node only its files.
func (l *lab) reboot(n *node) {
	require.NoError(l.t, n.Do(func() error {
		n.tunnel.Close()
		if err := deleteDevice(n.tunnel.Interface); err != nil {
			return err
		}
		if err := n.tunnel.route(tunnel.Config{}, nil); err != nil {
			return err
		}
		return n.tunnel.table.write("", tunnel.Config{}, nil)
	}))
	n.tunnel = &Host{Root: n.tunnel.Root, Interface: n.tunnel.Interface + "2", NodeID: n.name}
}

func TestABootIsClosedAndNeedsNoStore(t *testing.T) {
	l := newLab(t)
	l.seal()
	key := l.a.last.Key
	l.reboot(l.a)
	require.True(t, l.leaks(l.a.container, l.b.v4), "the premise")
	require.NoError(t, l.a.Do(l.a.tunnel.CloseSealed))
	l.requireClosed()

	stored, err := tunnel.Load(string(l.a.tunnel.Root))
	require.NoError(t, err)
	require.Equal(t, key, l.apply(l.a, stored).Key)
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

func TestOneSealedSideLosesNothing(t *testing.T) {
	l := newLab(t)
	l.seal()
	open := l.b.last.Config
	open.Peers = []tunnel.Peer{open.Peers[0]}
	open.Peers[0].IsSealed, open.Peers[0].NeedsTunnel = false, false // as an earlier release has stored it
	require.NoError(t, l.b.Do(func() error { return l.b.tunnel.table.write("", open, nil) }))
	require.NoError(t, l.b.Do(func() error { return l.b.tunnel.route(open, nil) }))
	require.True(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
	require.True(t, l.crossesInClear(l.b.container, l.a.v4, 8080))
}

// The path's limit is not that of a node's own link, and fragments do not pass.
func TestASmallMTU(t *testing.T) {
	eachFamily(t, func(t *testing.T, l *lab) {
		l.sh(l.router, `for n in 1:a 2:b; do
				ip route add 10.77.${n%:*}.2 dev to-${n#*:} mtu lock 1380; ip route add fd77:${n%:*}::2 dev to-${n#*:} mtu lock 1380
			done`)
		for _, n := range []*node{l.a, l.b} {
			l.sh(n.Host, `nft 'table inet hoster { chain in { type filter hook prerouting priority -500; iifname eth0 ip frag-off & 0x3fff != 0 drop; iifname eth0 exthdr frag exists drop; }; }'`)
		}
		l.seal()
		l.await("both know the MTU", func() bool {
			return l.a.tunnel.prober.paths[l.b.last.Config.Addresses[0]].mtu == 1380 && l.b.tunnel.prober.paths[l.a.last.Config.Addresses[0]].mtu == 1380
		})
		for _, to := range []netip.Addr{l.b.v4, l.b.v6} {
			require.False(t, l.crossesInClear(l.a.container, to, 8080))
			require.False(t, l.crossesInClear(l.a.Host, to, 5432))
		}
		for _, n := range []*node{l.a, l.b} { // as after ten minutes without noded
			l.sh(n.Host, "ip -4 route flush cache; ip -6 route flush cache")
		}
		require.True(t, l.crossesInClear(l.a.Host, l.b.v4, 22))
		require.True(t, l.crossesInClear(l.a.Host, l.b.v6, 22))
	})
}

// The network is Flannel's: VXLAN on eth0, with an MTU that knows nothing of the tunnel.
func TestAPodNetwork(t *testing.T) {
	l := newLab(t)
	const flannel = `ip link add flannel.1 address 02:00:00:00:00:0$1 type vxlan id 1 local $3 dev eth0 dstport 8472 nolearning
		ip address add 10.244.$1.0/32 dev flannel.1; ip link set flannel.1 up
		bridge fdb add 02:00:00:00:00:0$2 dev flannel.1 dst $4
		ip neighbor add 10.244.$2.0 lladdr 02:00:00:00:00:0$2 dev flannel.1
		ip route add 10.244.$2.0/24 via 10.244.$2.0 dev flannel.1 onlink`
	l.sh(l.a.Host, flannel, "1", "2", l.a.v4.String(), l.b.v4.String())
	l.sh(l.b.Host, flannel, "2", "1", l.b.v4.String(), l.a.v4.String())
	pod := netip.MustParseAddr("10.244.2.0")
	conn, _ := l.connect(l.a.container, pod, 8080)
	require.True(t, l.isInClear(conn), "the premise")
	l.seal()
	require.False(t, l.isInClear(conn))
	require.False(t, l.crossesInClear(l.a.container, pod, 8080))
}

// The addresses are of no lock, as those of keepalived.
func TestAnotherAddressStillResponds(t *testing.T) {
	l := newLab(t)
	l.sh(l.b.Host, "ip address add 10.77.2.100/32 dev eth0; ip address add fd77:2::100/128 dev eth0 preferred_lft 0")
	l.seal()
	for _, floating := range []string{"10.77.2.100", "fd77:2::100"} {
		require.True(t, l.crossesInClear(l.a.container, netip.MustParseAddr(floating), 8080))
		require.True(t, l.crossesInClear(l.a.container, netip.MustParseAddr(floating), 5432))
	}
}

func TestAStrictPathFilter(t *testing.T) {
	l := newLab(t)
	for _, n := range []*node{l.a, l.b} {
		l.sh(n.Host, `for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 >$file; done`)
	}
	l.seal()
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
	l.connect(l.a.container, l.b.v4, 2379) // which goes in the tunnel, and comes back outside
}

// IPv6 goes on sending from an address that the node has lost.
func TestAConnectionFromALostAddressStaysClosed(t *testing.T) {
	l := newLab(t)
	l.seal()
	conn, _ := l.connect(l.a.Host, l.b.v6, 5432)
	require.False(t, l.isInClear(conn), "the premise")
	l.sh(l.a.Host, "ip address add fd77:1::3/64 dev eth0; ip address delete fd77:1::2/64 dev eth0")
	require.NoError(t, l.round(l.a))
	_, err := conn.Write([]byte(marker))
	require.NoError(t, err)
	l.connect(l.a.Host, l.b.v6, 22) // so the segment has had its time
	require.False(t, l.sawMarker())
}

func TestTheOwnersMarksOpenNothing(t *testing.T) {
	l := newLab(t)
	l.seal()
	for _, mark := range []string{"1", "32", "100", "200", "255", "51820"} {
		l.sh(l.a.Host, `nft "table inet owner { chain in { type filter hook prerouting priority mangle; iifname docker0 meta mark set $1; }; }"`, mark)
		require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080), "mark %s", mark)
		require.False(t, l.crossesInClear(l.a.container, l.b.v6, 8080), "mark %s", mark)
	}
}

func TestNewInterfacesWithoutIPv6(t *testing.T) {
	l := newLab(t)
	l.sh(l.a.Host, "echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6")
	l.seal()
	require.False(t, l.crossesInClear(l.a.container, l.b.v6, 8080))
}

// The port of SSH is among those that the kernel gives to clients.
func TestAClientWithThePortOfSSH(t *testing.T) {
	const port = 50022
	l := newLab(t)
	for _, n := range []*node{l.a, l.b} {
		require.NoError(t, os.MkdirAll(n.tunnel.Root.Path("/etc/ssh"), 0o755))
		require.NoError(t, os.WriteFile(n.tunnel.Root.Path("/etc/ssh/sshd_config"), []byte("Port 50022\n"), 0o644))
		l.serve(n.Host, port)
	}
	l.sh(l.a.container, "echo 50022 50022 >/proc/sys/net/ipv4/ip_local_port_range")
	l.seal()
	for _, to := range []netip.Addr{l.b.v4, l.b.v6} {
		conn, _ := l.connect(l.a.container, to, 5432)
		require.Equal(t, port, conn.LocalAddr().(*net.TCPAddr).Port, "the premise")
		require.False(t, l.isInClear(conn), "the responses from %v", to)
	}
	l.sh(l.router, `nft 'table inet hoster { chain out { type filter hook forward priority 0; udp dport 2384 drop; }; }'`)
	require.True(t, l.crossesInClear(l.a.Host, l.b.v4, port), "SSH needs no tunnel")
	require.True(t, l.crossesInClear(l.a.Host, l.b.v6, port), "SSH needs no tunnel")
}

func TestAPortInUseIsLeftAlone(t *testing.T) {
	l := newLab(t)
	require.NoError(t, l.a.Do(func() error {
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: l.a.v4.AsSlice(), Port: tunnel.FirstPort})
		t.Cleanup(func() { require.NoError(t, conn.Close()) })
		return err
	}))
	l.seal()
	require.EqualValues(t, tunnel.FirstPort+1, l.a.last.Config.Port)
	require.EqualValues(t, tunnel.FirstPort, l.b.last.Config.Port)
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

func TestTheOwnersTunnelIsLeftAlone(t *testing.T) {
	l := newLab(t)
	l.sh(l.a.Host, `ip tuntap add vpn0 mode tun; ip link set vpn0 up; ip route add $1 dev vpn0`, l.b.v4.String())
	require.NoError(t, l.round(l.b))
	require.NoError(t, l.round(l.a))
	require.True(t, l.a.last.Config.Peers[0].IsLeftAlone())
	l.requireNothingOn(l.a)
}

func (l *lab) requireNothingOn(n *node) {
	l.t.Helper()
	l.sh(n.Host, `left=$(set +e; ip link | grep $1; nft list tables | grep corebox; for f in -4 -6; do ip $f rule | grep -v '^0:\|^3276'; ip $f route show table all | grep 'table 2384'; done; :)
		echo "$left"; [ -z "$left" ]`, n.tunnel.Interface)
	require.NoFileExists(l.t, n.tunnel.Root.Path(keyFile))
}

func (l *lab) apply(n *node, c tunnel.Config) Result {
	l.t.Helper()
	require.NoError(l.t, n.Do(func() (err error) {
		n.last, err = n.tunnel.Apply(c, time.Now())
		return err
	}))
	return n.last
}

func TestWithoutPeersNothingIsLeft(t *testing.T) {
	l := newLab(t)
	l.apply(l.a, tunnel.Config{Addresses: []netip.Addr{l.a.v4}})
	l.requireNothingOn(l.a)

	l.seal()
	key := l.a.last.Key
	for _, n := range []*node{l.a, l.b} {
		l.apply(n, tunnel.Config{})
		l.requireNothingOn(n)
		files, err := os.ReadDir(n.tunnel.Root.Path(local.Dir))
		require.NoError(t, err)
		require.Empty(t, files)
	}
	require.True(t, l.crossesInClear(l.a.container, l.b.v4, 8080))

	l.seal()
	require.NotEqual(t, key, l.a.last.Key)
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

func TestARemovedNodeLosesItsKeyAndStaysClosed(t *testing.T) {
	l := newLab(t)
	l.seal()
	require.NoError(t, l.a.Do(l.a.tunnel.Disconnect))
	require.NoFileExists(t, l.a.tunnel.Root.Path(keyFile))
	l.requireClosed()
}

func TestANodeReachesItselfAtAPeersFormerAddress(t *testing.T) {
	l := newLab(t)
	l.seal()
	l.sh(l.a.Host, "ip address add $1 dev eth0", l.b.v4.String())
	require.False(t, l.crossesInClear(l.a.Host, l.b.v4, 5432))
}

func TestACopyOfTheDiskNeverUsesTheKey(t *testing.T) {
	l := newLab(t)
	l.seal()
	original := l.a.last
	l.reboot(l.a)
	l.sh(l.a.Host, "ip address delete 10.77.1.2/24 dev eth0; ip address add 10.77.1.3/24 dev eth0; ip route add default via 10.77.1.1")
	require.Empty(t, l.apply(l.a, original.Config).Key)
	require.Error(t, l.a.Shell("ip link show $1", l.a.tunnel.Interface))
	require.False(t, l.leaks(l.a.container, l.b.v4))

	l.a.v4 = netip.MustParseAddr("10.77.1.3") // it takes the node's place
	l.await("it has shaken hands", func() bool { return l.b.last.Counters[l.a.last.Key].HasShakenHands })
	require.NotEqual(t, original.Key, l.a.last.Key)
	require.NotContains(t, l.b.last.Counters, original.Key)
	require.False(t, l.crossesInClear(l.a.container, l.b.v4, 8080))
}

func TestTheKeyChangesWithTheNodesID(t *testing.T) {
	h, address := NewHost(local.Root(t.TempDir())), netip.MustParseAddr("10.0.0.1")
	require.NoError(t, os.MkdirAll(h.Root.Path(local.Dir), 0o755))
	keyOf := func(id string) string {
		h.NodeID = id
		key, err := h.key(address)
		require.NoError(t, err)
		return key.String()
	}
	first := keyOf("first")
	require.Equal(t, first, keyOf("first"))
	require.NotEqual(t, first, keyOf("second"))
	info, err := os.Stat(h.Root.Path(keyFile))
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
}
