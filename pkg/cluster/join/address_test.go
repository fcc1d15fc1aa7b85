package join

import (
	"net"
	"net/netip"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWhichAddressANodeChooses(t *testing.T) {
	n := newNode(t)
	runtime.LockOSThread() // the thread ends with the test
	n.must(unix.Unshare(unix.CLONE_NEWNET))
	n.fails(errOf(chooseAddress(netip.Prefix{}, nil)), "no network address")
	n.must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth1"}))
	add := func(name, text string) {
		link, address := get(netlink.LinkByName(name)), get(netlink.ParseAddr(text))
		n.must(netlink.LinkSetUp(link))
		n.must(netlink.AddrAdd(link, address))
	}
	chooses := func(want string, peers ...netip.Addr) {
		t.Helper()
		if got, err := chooseAddress(netip.Prefix{}, peers); err != nil || got.link+" "+got.address.String() != want {
			t.Errorf("got %+v, %v; want %s", got, err, want)
		}
	}
	n.must(netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "docker0"}}))
	add("docker0", "172.17.0.1/16")
	n.fails(errOf(chooseAddress(netip.Prefix{}, nil)), "no network address")
	add("eth0", "fd00::2/64") // tentative while eth1 is down
	add("eth0", "10.0.0.2/24")
	chooses("eth0 10.0.0.2")
	add("eth1", "10.1.0.9/32")
	add("eth1", "10.1.0.8/16 eth1:1")
	add("eth1", "10.2.0.2/24")
	n.fails(errOf(chooseAddress(netip.Prefix{}, nil)), "several addresses")
	n.must(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP("10.2.0.1")}))
	chooses("eth1 10.2.0.2")
	chooses("eth0 10.0.0.2", netip.MustParseAddr("10.0.0.7"))

	s := local.State{Interface: "eth0"}
	s.Node.Address = netip.MustParseAddr("10.0.0.2")
	n.put(local.StateFile, "")
	n.must(n.save(s))
	add("eth0", "10.0.0.3/24")
	get(n.ObserveAddresses(n.ctx))
	if got := n.state().Addresses.Beside; len(got) != 1 || got[0].String() != "10.0.0.3" {
		t.Errorf("the floating addresses are %v", got)
	}
}

func TestAnIPv6OnlyServerHasAnIPv4AddressToo(t *testing.T) {
	n := newNode(t)
	runtime.LockOSThread() // the thread ends with the test
	n.must(unix.Unshare(unix.CLONE_NEWNET))
	n.must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "switch"}))
	card := get(netlink.LinkByName("eth0"))
	n.must(netlink.LinkSetUp(card))
	n.must(netlink.LinkSetUp(get(netlink.LinkByName("switch"))))
	for _, text := range []string{"100.64.0.9/32", "2001:db8::1/64"} {
		address := get(netlink.ParseAddr(text))
		address.Flags = unix.IFA_F_NODAD
		n.must(netlink.AddrAdd(card, address))
	}
	for _, c := range []struct{ gateway, want string }{{"fe80::1", "2001:db8::1"}, {"192.0.2.1", "100.64.0.9"}} {
		n.must(netlink.RouteAdd(&netlink.Route{LinkIndex: card.Attrs().Index, Gw: net.ParseIP(c.gateway), Flags: int(netlink.FLAG_ONLINK)}))
		if got := get(chooseAddress(netip.Prefix{}, nil)); got.address.String() != c.want {
			t.Errorf("with the gateway %s: got %s, want %s", c.gateway, got.address, c.want)
		}
	}
}

// In each layout the floating address is assigned first, as networkd does with a static one.
func TestAFloatingAddressIsNotChosen(t *testing.T) {
	need.Root(t)
	need.Programs(t, "ip")
	const (
		lease = " valid_lft 600 preferred_lft 600"
		route = "default via 198.51.100.1 dev eth0 onlink"
	)
	for name, c := range map[string]struct{ floating, own, route string }{
		"beside a leased /32":       {"/32", "/32" + lease, " proto dhcp src 203.0.113.5"},
		"with dhclient":             {"/32", "/32" + lease, ""},
		"as the source of traffic":  {"/32", "/32" + lease, " src 192.0.2.77"},
		"from a routed subnet":      {"/29", "/32" + lease, " proto dhcp src 203.0.113.5"},
		"beside a static /32":       {"/32", "/32", " src 203.0.113.5"},
		"beside a static subnet":    {"/16", "/24", " src 203.0.113.5"},
		"as an alias of the leased": {"/24 label eth0:1", "/24" + lease, ""},
	} {
		host := get(testbed.NewHost())
		defer host.Close()
		require.NoError(t, host.Shell("ip link add eth0 up type veth peer name switch; ip link set switch up\n"+
			"ip address add 192.0.2.77"+c.floating+" dev eth0; ip address add 203.0.113.5"+c.own+" dev eth0; ip route add "+route+c.route))
		for _, peers := range [][]netip.Addr{nil, {netip.MustParseAddr("198.51.100.9")}} {
			require.NoError(t, host.Do(func() error {
				chosen, err := chooseAddress(netip.Prefix{}, peers)
				assert.Equal(t, "203.0.113.5", chosen.address.String(), "%s, with the peers %v", name, peers)
				return err
			}))
		}
	}
}
