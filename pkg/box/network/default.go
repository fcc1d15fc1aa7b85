package network

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

// The names of a default bridge that boxd manages. A new data root gets the first. An existing
// one keeps the name that it has, because firewall rules may refer to it.
const dockerBridge, boxBridge = "docker0", "box0"

func isOwnBridge(name string) bool { return name == "" || name == dockerBridge || name == boxBridge }

// firstBridge returns the default network of a new data root. It takes over the addresses of a
// bridge that an engine with other records has left.
func (n *Networks) firstBridge() api.CreateRequest {
	c := n.config
	if !isOwnBridge(c.Bridge.Name) {
		c.Bridge = Bridge{}
	}
	name := dockerBridge
	_, noDockerd := os.Stat("/run/docker.pid")
	taken := noDockerd == nil && deviceExists(dockerBridge)
	if taken || deviceExists(boxBridge) {
		name = boxBridge
	}
	name = cmp.Or(c.Bridge.Name, name)
	current := addressesOf(name)
	ask := c.defaultBridge(name, current)
	if checkHidden(&api.Network{Driver: ask.Driver, Options: ask.Options, IPAM: withGateways(*ask.IPAM)}, current) != nil {
		c.Bridge = Bridge{} // configureBridge says why
		ask = c.defaultBridge(name, current)
	}
	link, err := netlink.LinkByName(name)
	if err != nil || hasPorts(link) {
		return ask
	}
	for _, address := range current {
		stays := slices.ContainsFunc(ask.IPAM.Config, func(c api.IPAMConfig) bool { return netip.PrefixFrom(c.Gateway, c.Subnet.Bits()) == address })
		if !stays && !isKernelAddress(address) {
			_ = netlink.AddrDel(link, &netlink.Addr{IPNet: ipNet(address)}) // or its subnet counts as used
		}
	}
	return ask
}

func withGateways(ipam api.IPAM) api.IPAM {
	ipam.Config = slices.Clone(ipam.Config)
	for i, config := range ipam.Config {
		ipam.Config[i].Gateway = cmp.Or(config.Gateway, defaultGateway(config))
	}
	return ipam
}

// isKernelAddress reports whether an address is in fe80::/64, in which every interface has one.
func isKernelAddress(p netip.Prefix) bool {
	return netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfe, 0x80}), 64).Contains(p.Addr())
}

// defaultBridge returns the network "bridge" as it is configured. current are its addresses so far.
// They are kept unless a setting rules them out.
func (c *Config) defaultBridge(name string, current []netip.Prefix) api.CreateRequest {
	b := c.Bridge
	ask := api.CreateRequest{Name: "bridge", Driver: "bridge", EnableIPv6: &b.IPv6, IPAM: &api.IPAM{}, Options: map[string]string{optionName: name}}
	maps.Copy(ask.Options, b.Options)
	for _, family := range []struct {
		v6           bool
		given, fixed netip.Prefix
	}{{false, b.Address, b.Range}, {true, b.Address6, b.Subnet6}} {
		if family.v6 && !b.IPv6 {
			continue
		}
		address := chooseAddress(current, family.v6, family.fixed)
		if isOwnBridge(name) {
			address = cmp.Or(family.given, adjust(address, family.fixed, c.pools(family.v6)))
		}
		if subnet := cmp.Or(address, family.fixed); subnet.IsValid() {
			ask.IPAM.Config = append(ask.IPAM.Config, api.IPAMConfig{Subnet: subnet.Masked(), Gateway: address.Addr(), IPRange: family.fixed.Masked()})
		}
	}
	return ask
}

// chooseAddress returns the address of a family whose subnet overlaps fixed, or else the first one.
func chooseAddress(current []netip.Prefix, v6 bool, fixed netip.Prefix) (chosen netip.Prefix) {
	for _, address := range current {
		if address.Addr().Is6() != v6 || isKernelAddress(address) && !isKernelAddress(fixed) {
			continue
		}
		if address.Overlaps(fixed) {
			return address
		}
		chosen = cmp.Or(chosen, address)
	}
	return chosen
}

// adjust widens the subnet of an address to the fixed range, or drops an address that the settings rule out.
func adjust(address, fixed netip.Prefix, pools []Pool) netip.Prefix {
	inPool := len(pools) == 0 || slices.ContainsFunc(pools, func(p Pool) bool { return within(address, p.Base) })
	switch {
	case address.Overlaps(fixed):
		return netip.PrefixFrom(address.Addr(), min(address.Bits(), fixed.Bits()))
	case fixed.IsValid() || !inPool:
		return netip.Prefix{}
	}
	return address
}

// reconfigured returns the default network with other settings. The caller holds mu, or is alone.
func (n *Networks) reconfigured(old *api.Network, ask api.CreateRequest) (*api.Network, error) {
	next := *old
	next.Options, next.EnableIPv6, next.IPAM.Config = ask.Options, *ask.EnableIPv6, nil
	delete(n.all, old.ID) // its own subnets are free for it
	err := n.addresses(&next, ask.IPAM)
	n.all[old.ID] = old
	if err != nil {
		return nil, fmt.Errorf("cannot configure the default bridge: %w", err)
	}
	return &next, nil
}

const bridgeInUse = "the new settings of the default bridge (bridge, bip, fixed-cidr, default-address-pools, icc, ip, ip-masq, ipv6, mtu) " +
	"are not applied while containers run on it: stop them and restart boxd"

// overrideBridge puts a bridge of the host's, or none, in the place of the default network's. That is
// never stored: an earlier release would take the host's bridge for its own, and delete it.
func (n *Networks) overrideBridge() error {
	name := n.config.Bridge.Name
	if isOwnBridge(name) {
		return nil
	}
	old, err := n.find("bridge")
	if err != nil {
		return err
	}
	next, err := n.withHostBridge(old, name)
	if err != nil {
		return err
	}
	n.hostBridge = true
	if link, err := netlink.LinkByName(Device(old)); err == nil {
		if hasPorts(link) {
			n.warnings = append(n.warnings, bridgeInUse)
			return nil
		}
		if err := netlink.LinkDel(link); err != nil {
			return fmt.Errorf("cannot remove the default bridge: %w", err)
		}
	}
	n.all[old.ID] = next
	return nil
}

func (n *Networks) withHostBridge(old *api.Network, name string) (*api.Network, error) {
	if name == "none" {
		next := *old
		next.Driver, next.Options, next.IPAM.Config = "null", map[string]string{}, []api.IPAMConfig{}
		return &next, nil
	}
	if link, err := netlink.LinkByName(name); err != nil || link.Type() != "bridge" {
		return nil, fmt.Errorf("cannot use %s as the default bridge: the host has no such bridge; create it first", name)
	}
	ask := n.config.defaultBridge(name, addressesOf(name))
	// A subnet from the pools would put the containers on the host's network with wrong addresses.
	if !slices.ContainsFunc(ask.IPAM.Config, func(c api.IPAMConfig) bool { return c.Subnet.Addr().Is4() }) {
		return nil, fmt.Errorf("cannot use %s as the default bridge: it has no IPv4 address yet; give it one, or set fixed-cidr", name)
	}
	ask.Options[optionKeep] = "true"
	for _, c := range ask.IPAM.Config {
		if c.IPRange.IsValid() && !within(c.IPRange, c.Subnet) {
			return nil, fmt.Errorf("cannot use %s for containers: it is not within the subnet %s of the bridge %s", c.IPRange, c.Subnet, name)
		}
	}
	return n.reconfigured(old, ask)
}

// configureBridge brings the stored default network in line with the settings, unless
// containers are running on it. The caller holds mu.
func (n *Networks) configureBridge() error {
	old, err := n.find("bridge")
	if err != nil {
		return err
	}
	if err := n.noteHostBridge(old); err != nil || n.hostBridge {
		return err
	}
	next, err := n.reconfigured(old, n.config.defaultBridge(cmp.Or(n.config.Bridge.Name, Device(old)), bridgeAddresses(old)))
	if err != nil {
		return err
	}
	same := func(a, b api.IPAMConfig) bool {
		return a.Subnet == b.Subnet && a.Gateway == b.Gateway && cmp.Or(a.IPRange, a.Subnet) == cmp.Or(b.IPRange, b.Subnet)
	}
	if maps.Equal(next.Options, old.Options) && slices.EqualFunc(next.IPAM.Config, old.IPAM.Config, same) {
		return nil
	}
	if err := checkHidden(next, bridgeAddresses(old)); err != nil {
		n.warnings = append(n.warnings, "the new settings of the default bridge are not applied: "+err.Error())
		return nil
	}
	for _, m := range n.members {
		if m.plugs[old.ID] != nil {
			n.warnings = append(n.warnings, bridgeInUse)
			return nil
		}
	}
	if link, err := netlink.LinkByName(Device(old)); err == nil {
		if err := netlink.LinkDel(link); err != nil {
			return fmt.Errorf("cannot replace the default bridge: %w", err)
		}
	}
	if err := n.db.Update(func(tx *bbolt.Tx) error { return recorddb.Put(tx.Bucket(bucket), next.ID, next) }); err != nil {
		return fmt.Errorf("cannot store the default network: %w", err)
	}
	n.all[next.ID] = next
	return n.raise(next)
}
