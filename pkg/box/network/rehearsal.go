package network

import (
	"errors"
	"fmt"
	"os"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
)

// voidBridge has no ports. As a macvlan parent, it stands in for the host's own networks for a confined container,
// because no packet filter of the host sees what a container sends there.
const voidBridge = "corebox-void"

// prepareParent readies the interface that a plug is about to hang on. For a confined container and
// in a rehearsal, that may be another than its network's.
func prepareParent(one *api.Network, p *plug, isConfined bool) error {
	isRehearsal := rehearsal.IsOn("/")
	if !isRehearsal && !isConfined || one.Driver == "null" || one.Driver == "host" {
		return makeParent(one) // at boot, the interface of a VLAN may come after boxd
	}
	if hasParent(one.Driver) || one.Options[optionKeep] != "" {
		p.parent, p.macvlan, p.mode, p.ipvlan = voidBridge, true, netlink.MACVLAN_MODE_BRIDGE, nil
		if err := makeVoid(); err != nil {
			return fmt.Errorf("cannot create the bridge %s: %w", voidBridge, err)
		}
		return nil
	}
	if !isRehearsal {
		return nil
	}
	link, err := netlink.LinkByName(p.parent)
	if err == nil {
		err = netlink.LinkSetGroup(link, confine.Group)
	}
	if err != nil {
		return fmt.Errorf("cannot open %s for the rehearsal: %w", p.parent, err)
	}
	return nil
}

func makeVoid() error {
	attributes := netlink.NewLinkAttrs()
	attributes.Name = voidBridge
	bridge := &netlink.Bridge{LinkAttrs: attributes}
	if err := netlink.LinkAdd(bridge); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+voidBridge+"/disable_ipv6", []byte("1"), 0) // kernels without IPv6 lack the file
	return netlink.LinkSetUp(bridge)
}
