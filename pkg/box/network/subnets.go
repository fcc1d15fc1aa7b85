package network

import (
	"cmp"
	"encoding/hex"
	"net/netip"
	"os"
	"slices"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// addresses fills in the subnets of a new network: those asked for, or a free one.
func (n *Networks) addresses(one *api.Network, ask *api.IPAM) error {
	used := n.used()
	if ask != nil {
		taken := n.subnets()
		for _, config := range ask.Config {
			if !config.Subnet.IsValid() {
				continue
			}
			config.Subnet, config.IPRange = config.Subnet.Masked(), config.IPRange.Masked()
			if overlapsAny(config.Subnet, taken) {
				return errdefs.ErrPermissionDenied.WithMessage("invalid pool request: Pool overlaps with other one on this address space")
			}
			taken = append(taken, config.Subnet)
			one.IPAM.Config = append(one.IPAM.Config, config)
		}
		one.IPAM.Options = ask.Options
	}
	has := func(v6 bool) bool {
		return slices.ContainsFunc(one.IPAM.Config, func(c api.IPAMConfig) bool { return c.Subnet.Addr().Is6() == v6 })
	}
	if one.EnableIPv4 && !has(false) {
		subnet, err := freeSubnet(n.poolsIPv4(), used)
		if err != nil {
			return errdefs.ErrResourceExhausted.WithMessage(err.Error())
		}
		one.IPAM.Config = append(one.IPAM.Config, api.IPAMConfig{Subnet: subnet})
	}
	if one.EnableIPv6 && !has(true) {
		subnet := localSubnet(one.ID)
		if pools := n.config.pools(true); len(pools) > 0 {
			var err error
			if subnet, err = freeSubnet(pools, used); err != nil {
				return errdefs.ErrResourceExhausted.WithMessage(err.Error())
			}
		}
		one.IPAM.Config = append(one.IPAM.Config, api.IPAMConfig{Subnet: subnet})
	}
	for i, config := range one.IPAM.Config {
		if !config.Gateway.IsValid() && needsGateway(one, config.Subnet.Addr().Is6()) {
			one.IPAM.Config[i].Gateway = defaultGateway(config)
		}
	}
	if one.Name == "bridge" { // in one order, for configureBridge to compare. That also calls checkHidden
		slices.SortFunc(one.IPAM.Config, func(a, b api.IPAMConfig) int { return a.Subnet.Addr().Compare(b.Subnet.Addr()) })
		return nil
	}
	return checkHidden(one, nil)
}

func surroundings() (*hostnet.Network, error) {
	return hostnet.Surroundings(cmp.Or(os.Getenv("COREBOX_ROOT"), "/")) // tests run several nodes on one host
}

// checkHidden refuses a bridge whose route would cut the host off. The addresses that the bridge has already stay as they are.
func checkHidden(one *api.Network, kept []netip.Prefix) error {
	if one.Driver != "bridge" || one.ConfigOnly {
		return nil
	}
	added := slices.DeleteFunc(bridgeAddresses(one), func(p netip.Prefix) bool { return slices.Contains(kept, p) })
	if len(added) == 0 {
		return nil
	}
	host, err := surroundings()
	if err != nil {
		return err
	}
	for _, address := range added {
		if err := host.CheckBridge(hostnet.Bridge{Device: one.Options[optionName], Subnet: address.Masked(), Address: address.Addr()}); err != nil {
			return errdefs.ErrPermissionDenied.WithMessage(err.Error() + "; choose another subnet, or the driver macvlan or ipvlan for addresses of the host's network")
		}
	}
	return nil
}

func (n *Networks) poolsIPv4() []Pool {
	if pools := n.config.pools(false); len(pools) > 0 {
		return pools
	}
	return defaultPools()
}

// FreeSubnets returns how many more networks can get an IPv4 subnet from the pools. It stops counting at 1,000.
func (n *Networks) FreeSubnets() (count int) {
	const enough = 1000
	n.mu.Lock()
	defer n.mu.Unlock()
	for range freeSubnets(n.poolsIPv4(), n.used()) {
		count++
		if count == enough {
			break
		}
	}
	return count
}

// localSubnet derives a unique local IPv6 subnet from a random ID (RFC 4193).
func localSubnet(id string) netip.Prefix {
	bytes, _ := hex.DecodeString(id[:14])
	address := [16]byte{0xfd}
	copy(address[1:8], bytes)
	return netip.PrefixFrom(netip.AddrFrom16(address), 64)
}

func (n *Networks) subnets() (all []netip.Prefix) {
	for _, u := range n.unreadable {
		all = append(all, u.subnets...)
	}
	for _, one := range n.all {
		if !one.ConfigOnly {
			all = append(all, subnetsOf(one)...)
		}
	}
	return all
}

// used returns the subnets that this machine can reach in another way, and the addresses that it must go on reaching.
func (n *Networks) used() []netip.Prefix {
	all := n.subnets()
	if host, err := surroundings(); err == nil { // checkHidden reports an error
		all = append(all, host.Vital()...)
	}
	routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
	if err != nil {
		return all
	}
	for _, route := range routes {
		if route.Dst == nil {
			continue
		}
		address, _ := netip.AddrFromSlice(route.Dst.IP.To4())
		if bits, _ := route.Dst.Mask.Size(); address.IsValid() && bits > 0 {
			all = append(all, netip.PrefixFrom(address, bits))
		}
	}
	return all
}

func subnetsOf(one *api.Network) []netip.Prefix {
	return lists.Map(one.IPAM.Config, func(c api.IPAMConfig) netip.Prefix { return c.Subnet })
}
