package firewall_test

import (
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// TestTheTunnelsPeers gives the server's only interface the tunnel's name, so that all arrives as if through the tunnel.
func TestTheTunnelsPeers(t *testing.T) {
	t.Parallel()
	server, peer, stranger := threeHosts(t)
	server.sh("ip link set eth0 down; ip link set eth0 name " + tunnel.Interface + " up; ip address replace fd77::1/64 dev " + tunnel.Interface + " nodad")
	server.serve(80, 81, 82, tunnel.FirstPort, tunnel.LastPort)
	require.NoError(t, os.MkdirAll(server.Root.Path(local.Dir), 0o755))
	require.NoError(t, server.Root.Save(local.State{}))
	server.load("allow tcp 80 on eth1\nallow tcp 81 on eth*\nallow tcp 82 on eth2\n")
	peer.isDroppedBy(server, "udp 10.77.0.1:2384", "tcp 10.77.0.1:80")

	var floating []tunnel.Floating
	store := func(peers ...tunnel.Peer) {
		require.NoError(t, tunnel.Config{Addresses: []netip.Addr{server.Address}, Port: tunnel.FirstPort, Peers: peers, Floating: floating}.Save(string(server.Root)))
		require.NoError(t, server.Do(func() error { return firewall.Host{Root: string(server.Root)}.Update(nil) }))
	}
	store(tunnel.Peer{Addresses: []netip.Addr{peer.Address, netip.MustParseAddr("fd77::2")}, Interface: "eth1"})
	peer.reaches("udp 10.77.0.1:2384", "udp [fd77::1]:2384", "tcp 10.77.0.1:80", "tcp [fd77::1]:80", "tcp 10.77.0.1:81")
	peer.isDroppedBy(server, "udp 10.77.0.1:2393", "tcp 10.77.0.1:2384", "tcp 10.77.0.1:82")
	stranger.isDroppedBy(server, "udp 10.77.0.1:2384", "udp [fd77::1]:2384", "tcp 10.77.0.1:80", "tcp 10.77.0.1:81")
	server.says("nodectl firewall reload && nodectl firewall", "tunnel: udp 2384")
	peer.reaches("udp 10.77.0.1:2384", "tcp 10.77.0.1:80")

	floating = []tunnel.Floating{{Address: server.Address, Interface: "eth2"}, {Address: netip.MustParseAddr("fd77::1"), Interface: "eth3"}}
	store(tunnel.Peer{Addresses: []netip.Addr{peer.Address, netip.MustParseAddr("fd77::2")}, Interface: "eth1"})
	peer.reaches("tcp 10.77.0.1:82")
	peer.isDroppedBy(server, "tcp [fd77::1]:82")

	require.NoError(t, os.Remove(server.Root.Path(tunnel.SpareFile)))
	store()
	peer.isDroppedBy(server, "udp 10.77.0.1:2384", "tcp 10.77.0.1:80")
}
