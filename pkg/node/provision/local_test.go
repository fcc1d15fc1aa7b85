package provision

import (
	"net"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestABridgeOverACardHasTheNodesAddress(t *testing.T) {
	outward := outwardLinks([]netlink.Link{
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 2, MasterIndex: 3}},
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: 3}},
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: 4}},
		&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Index: 5, MasterIndex: 4}},
	})
	if !outward[2] || !outward[3] || outward[4] || outward[5] {
		t.Error(outward)
	}
}

func TestTheLoopbackDeviceHasNoAddressOfTheNode(t *testing.T) {
	outward := outwardLinks([]netlink.Link{
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Flags: net.FlagLoopback}},
		&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Index: 2, Name: "eth0"}},
	})
	if outward[1] || !outward[2] {
		t.Errorf("outward: %v", outward)
	}
}
