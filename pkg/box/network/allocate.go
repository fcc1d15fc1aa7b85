package network

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	api "github.com/moby/moby/api/types/network"
)

// An allocation is a container's address of one family, and the subnet that it is in.
type allocation struct {
	address netip.Addr
	config  api.IPAMConfig
}

// allocate chooses one address of each family that a network has: the requested one, or the
// first free one of the first subnet that is not full. ask may be nil. The caller holds mu.
func (n *Networks) allocate(one *api.Network, replica string, ask *api.EndpointIPAMConfig) (all []allocation, err error) {
	ask = cmp.Or(ask, &api.EndpointIPAMConfig{})
	for _, family := range []struct {
		v6     bool
		wanted netip.Addr
	}{{false, ask.IPv4Address}, {true, ask.IPv6Address}} {
		subnets := slices.DeleteFunc(slices.Clone(one.IPAM.Config), func(c api.IPAMConfig) bool { return c.Subnet.Addr().Is6() != family.v6 })
		if len(subnets) == 0 {
			continue
		}
		got, err := n.allocateFrom(one.ID, replica, subnets, family.wanted)
		if err != nil {
			return nil, err
		}
		all = append(all, got)
	}
	return all, nil
}

func (n *Networks) allocateFrom(network, replica string, subnets []api.IPAMConfig, wanted netip.Addr) (allocation, error) {
	failure := wrong("no configured subnet contains IP address %s", wanted)
	for _, config := range subnets {
		if wanted.IsValid() && !config.Subnet.Contains(wanted) {
			continue
		}
		address, err := n.choose(network, replica, config, wanted)
		if err == nil {
			return allocation{address, config}, nil
		}
		failure = err
	}
	return allocation{}, failure
}

// defaultGateway returns the first address of a subnet that is not an auxiliary one.
func defaultGateway(config api.IPAMConfig) netip.Addr {
	reserved := slices.Collect(maps.Values(config.AuxAddress))
	gateway := config.Subnet.Addr().Next()
	for slices.Contains(reserved, gateway) {
		gateway = gateway.Next()
	}
	return gateway
}
