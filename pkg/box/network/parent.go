package network

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The interfaces of a macvlan or ipvlan network hang on a parent: an interface of the host, a VLAN
// that boxd creates for a name like eth0.10, or without the option one that leads nowhere.

// optionOwnParent marks the networks whose VLAN boxd has created. It goes with the last of them.
const optionOwnParent = "io.corebox.parent.created"

func hasParent(driver string) bool { return driver == "macvlan" || driver == "ipvlan" }

func isLayer3(one *api.Network) bool {
	return one.Driver == "ipvlan" && strings.HasPrefix(one.Options[optionIPVlan], "l3")
}

// isConfined reports whether a network has no way out.
func isConfined(one *api.Network) bool {
	return one.Internal || hasParent(one.Driver) && one.Options[optionParent] == ""
}

// parseVLAN reads a name like eth0.10, whose first part must exist.
func parseVLAN(name string) (base netlink.Link, id int, err error) {
	baseName, digits, hasID := strings.CutLast(name, ".")
	id, err = strconv.Atoi(digits)
	if !hasID || err != nil {
		return nil, 0, wrong("cannot find the parent interface %s: create it first, or name a VLAN like eth0.10", name)
	}
	if id < 1 || id > 4094 {
		return nil, 0, wrong("invalid parent interface %s: a VLAN ID is between 1 and 4094", name)
	}
	base, err = netlink.LinkByName(baseName)
	if err != nil {
		return nil, 0, wrong("cannot create the parent interface %s: there is no interface %s", name, baseName)
	}
	return base, id, nil
}

// claimParent checks that a new network can share its parent, and notes if boxd is to create that.
// The caller holds mu.
func (n *Networks) claimParent(one *api.Network) error {
	parent := one.Options[optionParent]
	if parent == "" {
		return nil
	}
	for _, other := range n.all {
		if !hasParent(other.Driver) || other.Options[optionParent] != parent {
			continue
		}
		exclusive := one.Options[optionMacvlan] == "passthru" || other.Options[optionMacvlan] == "passthru"
		sameKind := one.Driver == other.Driver && ipvlan(one).Mode == ipvlan(other).Mode && ipvlan(one).Flag == ipvlan(other).Flag // the kernel has them per parent
		if exclusive || !sameKind {
			return errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("the network %s uses the parent interface %s in another way", other.Name, parent))
		}
		if on(other, optionOwnParent) {
			one.Options[optionOwnParent] = "true"
		}
	}
	if _, err := netlink.LinkByName(parent); err == nil {
		return nil
	}
	one.Options[optionOwnParent] = "true"
	_, _, err := parseVLAN(parent)
	return err
}

func ownsParent(one *api.Network) bool {
	return hasParent(one.Driver) && (one.Options[optionParent] == "" || on(one, optionOwnParent))
}

// makeParent creates a parent that is boxd's, if it is missing.
func makeParent(one *api.Network) error {
	attributes := netlink.NewLinkAttrs()
	attributes.Name = Device(one)
	if _, err := netlink.LinkByName(attributes.Name); err == nil || !ownsParent(one) {
		return nil
	}
	var link netlink.Link = &netlink.Dummy{LinkAttrs: attributes}
	if one.Options[optionParent] != "" {
		base, id, err := parseVLAN(attributes.Name)
		if err != nil {
			return err
		}
		attributes.ParentIndex = base.Attrs().Index
		link = &netlink.Vlan{LinkAttrs: attributes, VlanId: id}
	}
	err := netlink.LinkAdd(link)
	if errors.Is(err, unix.EOPNOTSUPP) && link.Type() == "dummy" { // a bridge without ports drops everything too
		link = &netlink.Bridge{LinkAttrs: attributes}
		err = netlink.LinkAdd(link)
	}
	if err != nil {
		return fmt.Errorf("cannot create the parent interface %s: %w", attributes.Name, err)
	}
	// The host is not on that network. (Kernels without IPv6 lack the file.)
	_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+attributes.Name+"/disable_ipv6", []byte("1"), 0)
	if err := netlink.LinkSetUp(link); err != nil {
		return errors.Join(fmt.Errorf("cannot bring up the parent interface %s: %w", attributes.Name, err), netlink.LinkDel(link))
	}
	return nil
}

// releaseParent removes the parent of a removed network, if it is boxd's and no other network has it.
// The caller holds mu.
func (n *Networks) releaseParent(one *api.Network) error {
	if !ownsParent(one) {
		return nil
	}
	for _, other := range n.all {
		if hasParent(other.Driver) && Device(other) == Device(one) {
			return nil
		}
	}
	link, err := netlink.LinkByName(Device(one))
	if err != nil { // it was never made
		return nil
	}
	if err := netlink.LinkDel(link); err != nil {
		return fmt.Errorf("cannot remove the parent interface of %s: %w", one.Name, err)
	}
	return nil
}

// ipvlan returns the settings of a network's interfaces, which are the defaults for other drivers.
func ipvlan(one *api.Network) *netlink.IPVlan {
	modes := map[string]netlink.IPVlanMode{"l3": netlink.IPVLAN_MODE_L3, "l3s": netlink.IPVLAN_MODE_L3S}
	flags := map[string]netlink.IPVlanFlag{"private": netlink.IPVLAN_FLAG_PRIVATE, "vepa": netlink.IPVLAN_FLAG_VEPA}
	return &netlink.IPVlan{Mode: modes[one.Options[optionIPVlan]], Flag: flags[one.Options[optionIPVlanFlag]]}
}
