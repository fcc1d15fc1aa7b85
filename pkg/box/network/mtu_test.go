package network

import (
	"net/netip"
	"testing"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// addUplink gives the thread's network namespace a default route through a new interface.
func addUplink(mtu int) error {
	if err := makeBridge("uplink", []netip.Prefix{netip.MustParsePrefix("10.9.0.2/24")}, mtu, true); err != nil {
		return err
	}
	link, err := netlink.LinkByName("uplink")
	if err != nil {
		return err
	}
	return netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(netip.MustParsePrefix("0.0.0.0/0"))})
}

func TestEndpointFollowsTheUplinkMTU(t *testing.T) {
	need.Root(t)
	for _, c := range []struct {
		name         string
		network      api.Network
		uplink, want int
	}{
		{"small uplink", api.Network{Driver: "bridge"}, 1450, 1450},
		{"too small for IPv6", api.Network{Driver: "bridge"}, 1000, 1280},
		{"jumbo frames", api.Network{Driver: "bridge"}, 9000, 0},
		{"no default route", api.Network{Driver: "bridge"}, 0, 0},
		{"chosen", api.Network{Driver: "bridge", Options: map[string]string{optionMTU: "1500"}}, 1450, 1500},
		{"internal", api.Network{Driver: "bridge", Internal: true}, 1450, 0},
		{"the host's own bridge", api.Network{Driver: "bridge", Options: map[string]string{optionKeep: "true"}}, 1450, 0},
		{"macvlan", api.Network{Driver: "macvlan"}, 1450, 0},
	} {
		got := -1
		err := thread.Run(func() error {
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				return err
			}
			if c.uplink != 0 {
				if err := addUplink(c.uplink); err != nil {
					return err
				}
			}
			got = endpointMTU(&c.network)
			return nil
		})
		if err != nil || got != c.want {
			t.Errorf("%s: got %d (%v), want %d", c.name, got, err, c.want)
		}
	}
}
