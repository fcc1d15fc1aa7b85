package fence

import (
	"net"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/nftables"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A network is a namespace of the test's own goroutine. Its methods work on any.
type network struct {
	t        *testing.T
	links    *netlink.Handle
	tables   *nftables.Conn
	loopback netlink.Link
}

const forever = 0

func enterNetwork(t *testing.T) network {
	need.Root(t)
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	links, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	require.NoError(t, err)
	t.Cleanup(func() { links.Close() })
	tables, err := nftables.New(nftables.AsLasting())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tables.CloseLasting()) })
	loopback, err := links.LinkByName("lo")
	require.NoError(t, err)
	require.NoError(t, links.LinkSetUp(loopback))
	w := network{t, links, tables, loopback}
	w.add("192.0.2.1/24", forever)
	return w
}

func (w network) add(prefix string, seconds int) {
	a, err := netlink.ParseAddr(prefix)
	require.NoError(w.t, err)
	a.ValidLft, a.PreferedLft = seconds, seconds
	require.NoError(w.t, w.links.AddrAdd(w.loopback, a))
}

// lifetime returns 0 for an address that the node lacks.
func (w network) lifetime(address string) time.Duration {
	all, err := w.links.AddrList(nil, netlink.FAMILY_V4)
	require.NoError(w.t, err)
	i := slices.IndexFunc(all, func(a netlink.Addr) bool { return a.IP.String() == address })
	if i < 0 {
		return 0
	}
	return time.Duration(all[i].ValidLft) * time.Second
}

// describe only tells lifetimes apart that are far from each other, because the kernel counts real time.
func (w network) describe() (words []string) {
	switch lifetime := w.lifetime("192.0.2.9"); {
	case lifetime > ttl:
		words = append(words, "extended")
	case lifetime > 0:
		words = append(words, "address")
	}
	tables, err := w.tables.ListTables()
	require.NoError(w.t, err)
	if slices.ContainsFunc(tables, func(table *nftables.Table) bool { return table.Name == "corebox-lock-worker" }) {
		words = append(words, "delayed")
	}
	return words
}

func lockWith(address string) lockfile.Lock {
	lock := aLock()
	lock.Addresses = []netip.Addr{netip.MustParseAddr(address)}
	return lock
}

func withAddress(t *testing.T) *node {
	w, n := enterNetwork(t), newNode(t)
	n.network = w.describe
	n.renew(Term{Lock: lockWith("192.0.2.9"), Expires: ttl})
	return n
}

func TestAnAddressFollowsTheTerm(t *testing.T) {
	const started = "0 start: starting held address delayed; "
	for name, s := range map[string]story{
		"it expires": {
			func(n *node) { n.takes["start"] = time.Hour; n.look(30, "look") },
			started + "30 look: starting held address; 60 stop: stopping address delayed; 60 kill: stopping delayed; 60 end:",
		},
		"it is renewed": {func(n *node) {
			n.at(1, func() { n.renew(Term{Lock: lockWith("192.0.2.9"), Expires: time.Hour}) })
			n.look(2, "look")
			n.at(3, n.stop)
		}, started + "2 look: starting held extended delayed; 3 stop: stopping extended delayed; 3 kill: stopping delayed; 3 end:"},
		"it is handed over": {func(n *node) {
			n.at(1, func() { n.renew(Term{Lock: lockWith("192.0.2.9"), Expires: time.Hour, Ending: true}) })
		}, started + "2 stop: stopping extended delayed; 2 kill: stopping delayed; 2 end:"},
		"a unit fails at once": {
			func(n *node) { n.failing = "start"; n.look(1, "look"); n.at(2, n.stop) },
			started + "1 look: active held address; 2 stop: stopping address delayed; 2 kill: stopping delayed; 2 end:",
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { s.check(withAddress(t)) }) })
	}
}

func TestAGuardThatCannotRemoveTheAddressKeepsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := withAddress(t)
		g := &guard{Files: n.Files, log: quiet(), lock: n.Term().Lock, term: n.Term(), floating: &floating{lock: n.Term().Lock, now: n.Now, log: quiet()}}
		n.at(0, n.stop)
		g.serve(n.ctx, Active)
		require.Positive(t, g.floating.announcements)

		n.resume(Stopping)
		n.network = func() []string { return nil }
		header, capabilities := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
		require.NoError(t, unix.Capget(&header, &capabilities[0]))
		capabilities[0].Effective &^= 1 << unix.CAP_NET_ADMIN // of this thread
		require.NoError(t, unix.Capset(&header, &capabilities[0]))
		_, err := n.guard()
		require.ErrorIs(t, err, unix.EPERM)
		require.Equal(t, Stopping, n.Phase())
	})
}

func TestWhichAddressesMayFloat(t *testing.T) {
	w := enterNetwork(t)
	w.add("192.0.2.2/32", forever)
	w.add("192.0.2.3/24", 3600) // as from DHCP
	w.add("192.0.2.9/32", 3600)
	w.add("198.51.100.9/32", 3600)
	router := &netlink.Route{LinkIndex: w.loopback.Attrs().Index, Gw: net.ParseIP("192.0.2.254")}
	require.NoError(t, w.links.RouteAdd(router))
	for _, address := range []string{"192.0.2.8", "192.0.2.9"} {
		require.NoError(t, CheckAddresses(lockWith(address)))
	}
	for address, refusal := range map[string]string{
		"192.0.2.2": "node's own", "192.0.2.3": "node's own", "192.0.2.254": "a router", "198.51.100.8": "no subnet", "198.51.100.9": "no subnet",
	} {
		require.ErrorContains(t, CheckAddresses(lockWith(address)), refusal, address)
	}

	own := &floating{lock: lockWith("192.0.2.2"), now: func() time.Duration { return 0 }, log: quiet()}
	own.keep(Term{Lock: own.lock, Expires: ttl})
	require.Contains(t, own.complaint, "node's own")
	require.NoError(t, own.remove())
	require.Greater(t, w.lifetime("192.0.2.2"), time.Hour)
}

func TestAFloatingAddressIsNeverASource(t *testing.T) {
	v4, v6 := hostAddress(netip.MustParseAddr("192.0.2.9"), time.Minute), hostAddress(netip.MustParseAddr("2001:db8::9"), 0)
	require.Equal(t, "192.0.2.9/32", v4.IPNet.String())
	require.Equal(t, []int{60, 60, 0}, []int{v4.ValidLft, v4.PreferedLft, v4.Flags})
	require.Equal(t, []int{1, 0, unix.IFA_F_NODAD}, []int{v6.ValidLft, v6.PreferedLft, v6.Flags})
}
