package gate

import (
	"os"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestSurveyOfARealNetwork(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for a network namespace")
	}
	runtime.LockOSThread() // the thread ends with the test
	must(t, unix.Unshare(unix.CLONE_NEWNET))
	lo, err := netlink.LinkByName("lo")
	must(t, err)
	must(t, netlink.LinkSetUp(lo))
	address, err := netlink.ParseAddr("198.19.53.53/32")
	must(t, err)
	must(t, netlink.AddrAdd(lo, address))
	for name, got := range network() {
		if got != (result{problem: "missing"}) {
			t.Errorf("without a card, %s: %+v", name, got)
		}
	}

	const ipv4InNetworkOrder = 0x0008
	client, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, ipv4InNetworkOrder)
	must(t, err)
	if got := network()["IPv4 address"]; !got.outage {
		t.Errorf("while a DHCP client waits: %+v", got)
	}
	must(t, unix.Close(client))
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
		{"a site without IPv6 excuses nothing", web, func(h *host) {
			h.network["IPv6 address"] = result{problem: "unanswered", outage: true}
			h.set("web.service", failed)
		}, "rejected: unit web.service: failed"},
	})
}

func TestBaselineThatCountedLoopback(t *testing.T) {
	for cardsOnly, want := range map[bool]string{false: kept, true: "rejected: IPv4 address: missing"} {
		h := newHost(t)
		h.network["IPv6 address"] = result{}
		b := h.capture()
		b.CardsOnly = cardsOnly
		h.reboot(b)
		h.network["IPv4 address"] = result{problem: "missing"}
		if got := h.outcome(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
