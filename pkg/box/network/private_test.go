package network

import (
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// newNamespace moves the test's thread to a new network namespace, and returns that.
func newNamespace(t *testing.T) int {
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	for _, name := range []string{"all", "default"} { // so that only the rules stop a packet from the wrong interface
		require.NoError(t, os.WriteFile(sysctls+"ipv4/conf/"+name+"/rp_filter", []byte("0"), 0))
	}
	namespace, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(namespace) })
	return namespace
}

func raiseLink(t *testing.T, name string, addresses ...string) {
	link, err := netlink.LinkByName(name)
	require.NoError(t, err)
	for _, text := range addresses {
		address, err := netlink.ParseAddr(text + "/24")
		require.NoError(t, err)
		require.NoError(t, netlink.AddrAdd(link, address))
	}
	require.NoError(t, netlink.LinkSetUp(link))
}

// Each packet arrives either at the container's port, or at a program of the host that has the port that it was sent to.
func TestWhoReachesAPrivatePort(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	others, host := newNamespace(t), newNamespace(t)
	subnets := map[string]string{"eth0": "192.0.2", "own": "10.9.0", "internal": "10.9.1", "foreign": "10.9.2"}
	raiseLink(t, "lo")
	for name, subnet := range subnets {
		veth := netlink.NewVeth(netlink.LinkAttrs{Name: name, TxQLen: -1})
		veth.PeerName, veth.PeerNamespace = name, netlink.NsFd(others)
		require.NoError(t, netlink.LinkAdd(veth))
		raiseLink(t, name, subnet+".1")
	}
	container := netip.MustParseAddrPort("10.9.0.1:80")
	subnetOf := func(name string) []netip.Prefix {
		return []netip.Prefix{netip.MustParsePrefix(subnets[name] + ".0/24")}
	}
	w := wall{
		nodes: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")},
		bridges: []bridge{
			{name: "own", subnets: append(subnetOf("own"), netip.MustParsePrefix("fd00:9::/64"))},
			{name: "internal", subnets: subnetOf("internal"), internal: true},
			{name: "foreign", subnets: subnetOf("foreign"), foreign: true},
		},
		ports: []forward{
			{udp: true, host: netip.AddrPortFrom(privateport.Address(), 8084), to: netip.MustParseAddrPort("10.9.0.1:84")},
			{udp: true, host: netip.AddrPortFrom(privateport.Address(), 8080), to: container},
			{host: netip.AddrPortFrom(privateport.Address(), 8081), to: container},
			{udp: true, host: netip.MustParseAddrPort("127.0.0.1:8082"), to: container},
		},
	}
	require.NoError(t, w.apply())
	arrivals := make(chan int, 16)
	for _, port := range []int{80, 84, 8080, 8081, 8082, 8083} {
		socket, err := net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		require.NoError(t, err)
		t.Cleanup(func() { _ = socket.Close() })
		go func() {
			for {
				if _, err := socket.Read(make([]byte, 1)); err != nil {
					return
				}
				arrivals <- port
			}
		}()
	}
	require.NoError(t, unix.Setns(others, unix.CLONE_NEWNET))
	for name, subnet := range subnets {
		raiseLink(t, name, subnet+".2", subnet+".3")
	}
	for _, c := range []struct {
		who       string
		namespace int
		from, to  string
		arrivesAt int
	}{
		{"another node", others, "192.0.2.2", "192.0.2.1:8080", 80},
		{"another node, at a second port", others, "192.0.2.2", "192.0.2.1:8084", 84},
		{"this node", host, "192.0.2.1", "192.0.2.1:8080", 80},
		{"a container", others, "10.9.0.2", "10.9.0.1:8080", 80},
		{"a stranger", others, "192.0.2.3", "192.0.2.1:8080", 8080},
		{"a container's address on another interface", others, "10.9.0.3", "192.0.2.1:8080", 8080},
		{"a stranger's address on a bridge", others, "192.0.2.3", "10.9.0.1:8080", 8080},
		{"a container on an internal network", others, "10.9.1.2", "10.9.1.1:8080", 8080},
		{"a neighbour on the host's own bridge", others, "10.9.2.2", "10.9.2.1:8080", 8080},
		{"this node, at its loopback address", host, "192.0.2.1", "127.0.0.1:8080", 8080},
		{"a node, with another protocol", others, "192.0.2.2", "192.0.2.1:8081", 8081},
		{"a node, at a port that is only local", others, "192.0.2.2", "192.0.2.1:8082", 8082},
		{"a node, at a port that is not published", others, "192.0.2.2", "192.0.2.1:8083", 8083},
	} {
		require.NoError(t, unix.Setns(c.namespace, unix.CLONE_NEWNET))
		conn, err := net.DialUDP("udp4", &net.UDPAddr{IP: net.ParseIP(c.from)}, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(c.to)))
		require.NoError(t, err, c.who)
		_, err = conn.Write([]byte{1})
		require.NoError(t, err, c.who)
		select {
		case port := <-arrivals:
			require.Equal(t, c.arrivesAt, port, c.who)
		case <-time.After(5 * time.Second):
			t.Fatalf("%s: the packet is lost", c.who)
		}
		require.NoError(t, conn.Close())
	}
}
