package wireguard

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// marker is what must not be readable between the nodes.
const marker = "only-for-the-two-ends"

// A lab is two nodes with a router between them, and a container on each:
//
//	172.17.0.2 - a (10.77.1.2, fd77:1::2) - router - b (10.77.2.2, fd77:2::2) - 172.17.0.2
//
// The nodes masquerade and publish their ports 8080 and 2380 as boxd does.
type lab struct {
	t      *testing.T
	router *testbed.Host
	a, b   *node
	wire   int  // a packet socket on the router
	isIPv6 bool // the nodes advertise their IPv6 addresses
	// floating has the holders, as the store has them.
	floating map[netip.Addr]string
}

type node struct {
	*testbed.Host
	container *testbed.Host
	tunnel    *Host
	name      string
	v4, v6    netip.Addr
	last      Result
	isStrict  bool
}

func newLab(t *testing.T) *lab {
	t.Parallel()
	need.Root(t)
	need.Long(t)
	need.Programs(t, "ip", "nft", userspace)
	l := &lab{t: t}
	l.router = l.newHost()
	l.a, l.b = l.addNode("a", 1), l.addNode("b", 2)
	require.NoError(t, l.router.Do(func() (err error) {
		everyProtocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
		l.wire, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(everyProtocol))
		return err
	}))
	require.NoError(t, unix.SetsockoptInt(l.wire, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20))
	t.Cleanup(func() { require.NoError(t, unix.Close(l.wire)) })
	return l
}

func (l *lab) newHost() *testbed.Host {
	host, err := testbed.NewHost()
	require.NoError(l.t, err)
	l.t.Cleanup(host.Close)
	l.sh(host, `cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding; echo 0 >ipv6/conf/default/accept_dad; echo 2 >ipv4/conf/all/rp_filter`)
	return host
}

func (l *lab) sh(host *testbed.Host, script string, args ...string) {
	l.t.Helper()
	require.NoError(l.t, host.Shell(script, args...))
}

// wireUp gives a host the interface eth0, whose other end is on its gateway.
func (l *lab) wireUp(host, gateway *testbed.Host, port, v4, v6 string) {
	var namespace string
	require.NoError(l.t, host.Do(func() error {
		file, err := os.Open("/proc/thread-self/ns/net")
		l.t.Cleanup(func() { require.NoError(l.t, file.Close()) })
		namespace = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd())
		return err
	}))
	l.sh(gateway, `ip link add $1 type veth peer name eth0 netns $2; ip address add ${3}1/24 dev $1; ip address add ${4}1/64 dev $1; ip link set $1 up`, port, namespace, v4, v6)
	l.sh(host, `ip address add ${1}2/24 dev eth0; ip address add ${2}2/64 dev eth0; ip link set eth0 up; ip route add default via ${1}1; ip route add default via ${2}1`, v4, v6)
}

func (l *lab) addNode(name string, number int) *node {
	v4, v6 := fmt.Sprintf("10.77.%d.", number), fmt.Sprintf("fd77:%d::", number)
	n := &node{Host: l.newHost(), container: l.newHost(), name: name, v4: netip.MustParseAddr(v4 + "2"), v6: netip.MustParseAddr(v6 + "2")}
	l.wireUp(n.container, n.Host, "docker0", "172.17.0.", "fd17::") // first, so that its address is the one that masquerading would take
	l.wireUp(n.Host, l.router, "to-"+name, v4, v6)
	l.sh(n.Host, `nft 'table inet engine {
		chain in { type nat hook prerouting priority dstnat; iifname != docker0 tcp dport {8080, 2380} dnat ip to 172.17.0.2:80; iifname != docker0 tcp dport 8080 dnat ip6 to [fd17::2]:80; }
		chain out { type nat hook postrouting priority srcnat; iifname docker0 masquerade; }
		chain mss { type filter hook forward priority mangle; tcp flags syn tcp option maxseg size set rt mtu; }
	}'`)
	n.tunnel = &Host{Root: local.Root(l.t.TempDir()), Interface: "wg" + rand.Text()[:10], NodeID: name}
	require.NoError(l.t, os.MkdirAll(n.tunnel.Root.Path(local.Dir), 0o755))
	l.t.Cleanup(func() { require.NoError(l.t, n.Do(n.tunnel.Remove)) })
	for _, port := range []int{22, 2379, 5432} {
		l.serve(n.Host, port)
	}
	l.serve(n.container, 80)
	return n
}

// serve responds with the client's address in 40 bytes, and then with all that it gets.
func (l *lab) serve(host *testbed.Host, port int) {
	var listener net.Listener
	require.NoError(l.t, host.Do(func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprint(":", port))
		return err
	}))
	l.t.Cleanup(func() { require.NoError(l.t, listener.Close()) })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() { // the client checks the result
				_, _ = fmt.Fprintf(conn, "%40s", conn.RemoteAddr().(*net.TCPAddr).IP)
				_, _ = io.Copy(conn, conn)
				_ = conn.Close()
			}()
		}
	}()
}

// round does on a node what noded does, with what both have reported.
func (l *lab) round(n *node) error {
	view := tunnel.View{Self: n.name, IsStrict: n.isStrict, Floating: l.floating}
	for _, m := range []*node{l.a, l.b} {
		member := tunnel.Member{Name: m.name, Address: m.v4, SecondAddress: m.v6}
		if l.isIPv6 {
			member.Address, member.SecondAddress = m.v6, m.v4
		}
		member.Report = &tunnel.Report{Phase: tunnel.Running, Key: m.last.Key, Port: m.last.Config.Port, IsStrict: m.isStrict}
		view.Members = append(view.Members, member)
	}
	return n.Do(func() (err error) {
		n.last, err = n.tunnel.Apply(n.last.Config.Following(view), time.Now())
		return err
	})
}

// await takes rounds on both nodes until a condition holds.
func (l *lab) await(what string, condition func() bool) {
	l.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		require.NoError(l.t, errors.Join(l.round(l.a), l.round(l.b)))
		if condition() {
			return
		}
		require.True(l.t, time.Now().Before(deadline), "timed out waiting until %s", what)
	}
}

func (l *lab) seal() {
	l.t.Helper()
	l.await("both have sealed the pair", func() bool { return l.a.last.Config.Peers[0].IsSealed && l.b.last.Config.Peers[0].IsSealed })
}

// sawMarker reports whether the marker has passed the router since the last call.
func (l *lab) sawMarker() bool { return l.saw(marker) }

// saw is sawMarker for any text.
func (l *lab) saw(text string) (saw bool) {
	packet := make([]byte, 1<<17)
	for {
		size, err := unix.Read(l.wire, packet)
		if err != nil {
			require.ErrorIs(l.t, err, unix.EAGAIN)
			return saw
		}
		saw = saw || bytes.Contains(packet[:size], []byte(text))
	}
}

// connect returns a connection to serve, and the address that the server sees.
func (l *lab) connect(from *testbed.Host, to netip.Addr, port uint16) (conn net.Conn, source string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), 30*time.Second)
	defer cancel()
	conn, err := from.Dial(ctx, "tcp", netip.AddrPortFrom(to, port).String())
	require.NoError(l.t, err)
	l.t.Cleanup(func() { require.NoError(l.t, conn.Close()) })
	require.NoError(l.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	greeting := make([]byte, 40)
	_, err = io.ReadFull(conn, greeting)
	require.NoError(l.t, err)
	return conn, strings.TrimSpace(string(greeting))
}

// isInClear sends 100 KB there and back. Its marker is a new one, because TCP may still repeat a segment of an earlier call.
func (l *lab) isInClear(conn net.Conn) bool {
	l.t.Helper()
	own := rand.Text()
	sent := bytes.Repeat([]byte(own), 4000)
	go func() { _, _ = conn.Write(sent) }() // the read fails too
	received := make([]byte, len(sent))
	_, err := io.ReadFull(conn, received)
	require.NoError(l.t, err, "from %v to %v", conn.LocalAddr(), conn.RemoteAddr())
	require.True(l.t, bytes.Equal(sent, received))
	return l.saw(own)
}

// crossesInClear is connect and isInClear.
func (l *lab) crossesInClear(from *testbed.Host, to netip.Addr, port uint16) bool {
	l.t.Helper()
	conn, _ := l.connect(from, to, port)
	return l.isInClear(conn)
}

// leaks sends the marker in a datagram, which needs no response. A connection outside the tunnel then shows that it has had its time.
func (l *lab) leaks(from *testbed.Host, to netip.Addr) bool {
	l.t.Helper()
	l.sawMarker()
	if conn, err := from.Dial(l.t.Context(), "udp", netip.AddrPortFrom(to, 5353).String()); err == nil {
		_, _ = conn.Write([]byte(marker)) // it may be refused
		require.NoError(l.t, conn.Close())
	}
	l.connect(l.a.Host, to, 22)
	return l.sawMarker()
}
