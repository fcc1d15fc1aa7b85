package gate

import (
	"net"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestSurveyOfARealNetwork(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	lo, err := netlink.LinkByName("lo")
	require.NoError(t, err)
	require.NoError(t, netlink.LinkSetUp(lo))
	address, err := netlink.ParseAddr("198.19.53.53/32")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(lo, address))
	for name, got := range network() {
		if got != (result{problem: "missing"}) {
			t.Errorf("without a card, %s: %+v", name, got)
		}
	}

	const ipv4InNetworkOrder = 0x0008
	client, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, ipv4InNetworkOrder)
	require.NoError(t, err)
	if got := network()["IPv4 address"]; !got.outage {
		t.Errorf("while a DHCP client waits: %+v", got)
	}
	require.NoError(t, unix.Close(client))

	for _, test := range []struct{ destination, problem string }{{"192.0.2.0/24", "missing"}, {"0.0.0.0/0", ""}} {
		_, destination, err := net.ParseCIDR(test.destination)
		require.NoError(t, err)
		require.NoError(t, netlink.RouteAdd(&netlink.Route{Dst: destination, LinkIndex: lo.Attrs().Index}))
		if got := network()["IPv4 default route"]; got.problem != test.problem {
			t.Errorf("with a route to %s: %+v", destination, got)
		}
	}
}

func TestWhichAddressesAreExternal(t *testing.T) {
	const card, itsBridge, containerBridge = 2, 3, 4
	cards := []netlink.Link{&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: card, MasterIndex: itsBridge}}}
	for _, test := range []struct {
		address string
		link    int
		want    bool
	}{{"192.0.2.1", card, true}, {"2001:db8::1", itsBridge, true}, {"fe80::1", card, false}, {"172.17.0.1", containerBridge, false}} {
		address := netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(test.address)}, LinkIndex: test.link}
		if got := external(address, cards); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}

func TestNetworkOutages(t *testing.T) {
	noDHCP := func(h *host) { h.network["IPv4 address"] = result{problem: "unanswered", outage: true} }
	web := enabled("web.service", "")
	tell(t, []story{
		{"no DHCP", nothing, noDHCP, "postponed: IPv4 address: unanswered"},
		{"no DHCP, which a workload needs", web, func(h *host) {
			noDHCP(h)
			h.set("web.service", failed)
		}, "postponed: IPv4 address: unanswered; unit web.service: failed"},
		{"no DHCP and no sshd", nothing, func(h *host) {
			noDHCP(h)
			h.set("sshd.service", failed)
		}, "rejected: IPv4 address: unanswered; unit sshd.service: failed"},
		{"no DHCP, and IPv6 is broken", func(h *host) { h.network["IPv6 address"] = result{} }, func(h *host) {
			noDHCP(h)
			h.network["IPv6 address"] = result{problem: "missing"}
		}, "rejected: IPv4 address: unanswered; IPv6 address: missing"},
		{"IPv6 alone is left", func(h *host) { h.network["IPv6 address"] = result{} }, func(h *host) {
			h.network["IPv4 address"] = result{problem: "missing"}
		}, "rejected: IPv4 address: missing"},
		{"a site without IPv6 excuses nothing", web, func(h *host) {
			h.network["IPv6 address"] = result{problem: "unanswered", outage: true}
			h.set("web.service", failed)
		}, "rejected: unit web.service: failed"},
	})
}
