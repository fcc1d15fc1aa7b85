package network

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	api "github.com/moby/moby/api/types/network"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A shopfront has the container web of the application shop, with servers that echo. The test's thread is outside. It has
// the address of a stranger, and that of the application's other container.
type shopfront struct {
	*testing.T
	*Networks
	local           projectdir.Local
	inside, outside int // network namespaces
	accepted        chan net.Conn
	datagrams       net.PacketConn
}

// A way has the addresses of one family.
type way struct{ stranger, web, sibling string }

func ways() []way {
	return []way{{"10.9.0.1", "10.9.0.2", "10.9.0.3"}, {"fd09::1", "fd09::2", "fd09::3"}}
}

func newShopfront(t *testing.T) *shopfront {
	need.Root(t)
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	s := &shopfront{T: t, local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, accepted: make(chan net.Conn, 100)}
	t.Setenv("COREBOX_ROOT", s.local.Root)
	require.NoError(t, os.MkdirAll(s.local.Path(), 0o755))
	s.inside, s.outside = newNamespace(t), newNamespace(t)
	require.NoError(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "out"}, PeerName: "in", PeerNamespace: netlink.NsFd(s.inside)}))
	v4, v6 := ways()[0], ways()[1]
	s.raise("out", v4.stranger+"/24", v4.sibling+"/24", v6.stranger+"/64", v6.sibling+"/64")
	s.within(func() {
		s.raise("lo")
		s.raise("in", v4.web+"/24", v6.web+"/64")
		listener, err := net.Listen("tcp", "[::]:80")
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, listener.Close()) })
		go echoAll(listener, s.accepted)
		s.datagrams, err = net.ListenPacket("udp", "[::]:53")
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.datagrams.Close()) })
	})
	s.Networks = &Networks{log: logrus.NewEntry(logrus.New()), members: map[string]*member{}, peers: newPeers()}
	t.Cleanup(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		clear(s.members)
	})
	s.add("web", "shop", s.inside, v4.web, v6.web)
	s.add("db", "shop", newNamespace(t), v4.sibling, v6.sibling)
	s.add("other", "blog", newNamespace(t), v4.stranger, v6.stranger)
	require.NoError(t, unix.Setns(s.outside, unix.CLONE_NEWNET))
	s.set(entrance.Open) // as a start does
	return s
}

func echoAll(listener net.Listener, accepted chan<- net.Conn) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		select {
		case accepted <- conn:
		default:
		}
		go func() {
			_, _ = io.Copy(conn, conn) // the client judges it
			_ = conn.Close()           // likewise
		}()
	}
}

func (s *shopfront) raise(name string, addresses ...string) {
	link, err := netlink.LinkByName(name)
	require.NoError(s, err)
	require.NoError(s, netlink.LinkSetUp(link))
	for _, text := range addresses {
		address, err := netlink.ParseAddr(text)
		require.NoError(s, err)
		address.Flags = unix.IFA_F_NODAD
		require.NoError(s, netlink.AddrAdd(link, address))
	}
}

func (s *shopfront) within(do func()) {
	require.NoError(s, unix.Setns(s.inside, unix.CLONE_NEWNET))
	do()
	require.NoError(s, unix.Setns(s.outside, unix.CLONE_NEWNET))
}

func (s *shopfront) add(name, application string, namespace int, v4, v6 string) {
	m := s.member(name, name)
	m.limit.service, m.limit.application, m.namespace = name, application, fmt.Sprint("/proc/self/fd/", namespace)
	m.plugs["net"] = &api.EndpointSettings{IPAddress: netip.MustParseAddr(v4), GlobalIPv6Address: netip.MustParseAddr(v6)}
}

func (s *shopfront) set(state entrance.State) {
	require.NoError(s, entrance.Write(s.local, state))
	require.NoError(s, s.ApplyEntrance("shop"))
}

func (s *shopfront) dial(d *net.Dialer, from, to string) (net.Conn, error) {
	d.LocalAddr, d.Timeout = &net.TCPAddr{IP: net.ParseIP(from)}, 10*time.Second
	conn, err := d.Dial("tcp", net.JoinHostPort(to, "80"))
	if err == nil {
		s.Cleanup(func() { _ = conn.Close() }) // it may have been reset
		require.NoError(s, conn.SetDeadline(time.Now().Add(time.Minute)))
	}
	return conn, err
}

func (s *shopfront) connect(d *net.Dialer, from, to string) net.Conn {
	conn, err := s.dial(d, from, to)
	require.NoError(s, err)
	require.NoError(s, talk(conn))
	return conn
}

func (s *shopfront) isRefused(d *net.Dialer, w way) {
	_, err := s.dial(d, w.stranger, w.web)
	require.ErrorIs(s, err, unix.ECONNREFUSED)
}

func talk(conn net.Conn) error {
	if _, err := io.WriteString(conn, "x"); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}

func TestWhoPassesAnEntrance(t *testing.T) {
	for _, w := range ways() {
		s := newShopfront(t)
		client, listening := s.connect(&net.Dialer{}, w.stranger, w.web), s.connect(&net.Dialer{}, w.stranger, w.web)
		sibling := s.connect(&net.Dialer{}, w.sibling, w.web)
		remote, err := net.Listen("tcp", net.JoinHostPort(w.stranger, "80"))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, remote.Close()) })
		go echoAll(remote, nil)
		var outgoing, local net.Conn
		s.within(func() {
			outgoing, local = s.connect(&net.Dialer{}, w.web, w.stranger), s.connect(&net.Dialer{}, "127.0.0.1", "127.0.0.1")
		})

		s.set(entrance.Draining)
		s.isRefused(&net.Dialer{}, w)
		require.NoError(t, talk(client), "a request may still finish")

		s.set(entrance.Closed)
		s.isRefused(&net.Dialer{}, w)
		require.Error(t, talk(client))
		_, err = listening.Read(make([]byte, 1))
		require.ErrorIs(t, err, unix.ECONNRESET, "a client that sends nothing has to notice too")
		_, err = io.WriteString(<-s.accepted, "a late acknowledgement")
		require.Error(t, err)
		for _, conn := range []net.Conn{sibling, outgoing, local} {
			require.NoError(t, talk(conn))
		}
		s.connect(&net.Dialer{}, w.sibling, w.web)
		s.connect(entrance.Dialer(0), w.stranger, w.web)
		s.within(func() { s.connect(&net.Dialer{}, w.web, w.stranger) })
		require.Equal(t, confine.Entrance{}, s.members["other"].entrance)

		require.NoError(t, s.End("db"))
		_, err = s.dial(&net.Dialer{}, w.sibling, w.web)
		require.ErrorIs(t, err, unix.ECONNREFUSED, "another container may have got that address")

		s.set(entrance.Open)
		s.connect(&net.Dialer{}, w.stranger, w.web)
	}
}

func TestAHostWithTheTTLOfAPassStaysOutside(t *testing.T) {
	s := newShopfront(t)
	require.NoError(t, os.WriteFile(sysctls+"ipv4/ip_default_ttl", fmt.Append(nil, entrance.PassTTL), 0))
	require.NoError(t, os.WriteFile(sysctls+"ipv6/conf/out/hop_limit", fmt.Append(nil, entrance.PassTTL), 0))
	s.set(entrance.Closed)
	for _, w := range ways() {
		s.isRefused(&net.Dialer{}, w)
	}
}

func TestAClosedEntranceStopsDatagramsBothWays(t *testing.T) {
	s, w := newShopfront(t), ways()[0]
	client, err := net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(w.stranger)}, &net.UDPAddr{IP: net.ParseIP(w.web), Port: 53})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close()) }()
	_, err = io.WriteString(client, "before")
	require.NoError(t, err)
	_, from, err := s.datagrams.ReadFrom(make([]byte, 10))
	require.NoError(t, err)

	s.set(entrance.Closed)
	_, err = s.datagrams.WriteTo([]byte("late"), from)
	require.ErrorIs(t, err, unix.EPERM)
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))
	require.ErrorIs(t, talk(client), unix.ECONNREFUSED)
}

func TestAnEntranceFollowsItsFile(t *testing.T) {
	s, w := newShopfront(t), ways()[0]
	require.NoError(t, os.WriteFile(s.local.Path("entrance"), []byte("\x00\x00"), 0o600))
	web := s.members["web"]
	plug := web.plugs["net"]
	delete(web.plugs, "net")
	s.mu.Lock()
	err := s.limitAhead(web, "net", plug)
	web.plugs["net"] = plug
	s.mu.Unlock()
	require.NoError(t, err)
	s.isRefused(&net.Dialer{}, w) // in a container that starts, even with a damaged file

	require.NoError(t, entrance.Write(s.local, entrance.Open))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(entranceInterval / 5) { // require.Eventually would use another thread
		_, err := s.dial(&net.Dialer{}, w.stranger, w.web)
		if err == nil {
			break
		}
		require.True(t, time.Now().Before(deadline), "it stays closed unless boxd is told")
	}

	s.set(entrance.Closed)
	s.mu.Lock()
	defer s.mu.Unlock()
	require.NoError(t, entrance.Write(s.local, entrance.Open))
	web.entrance = confine.Entrance{State: unknownEntrance} // boxd was down meanwhile
	s.tidyEntrances()
	s.connect(&net.Dialer{}, w.stranger, w.web)
}

func TestAContainerThatCannotBeClosedGetsNoNetwork(t *testing.T) {
	s := newShopfront(t)
	require.NoError(t, entrance.Write(s.local, entrance.Closed))
	s.mu.Lock()
	defer s.mu.Unlock()
	web := s.members["web"]
	web.namespace = strings.Replace(web.namespace, "/fd/", "/missing/", 1)
	require.ErrorContains(t, s.limitAhead(web, "second", &api.EndpointSettings{}), "cannot open the network namespace of web")
}
