package network

import (
	"maps"
	"slices"

	api "github.com/moby/moby/api/types/network"
)

// A config-only network holds options and subnets for other networks, and has no containers. As in
// dockerd its driver is null, which is also what an earlier release takes it for.

// configOnly makes a record that of such a network. Its options are checked when a driver uses them.
func configOnly(one *api.Network, ask api.CreateRequest) {
	one.ConfigOnly, one.Driver = true, "null"
	if ask.IPAM != nil {
		one.IPAM.Config = append(one.IPAM.Config, ask.IPAM.Config...)
	}
}

// configFrom fills a request in from the config-only network that it names.
func (n *Networks) configFrom(ask *api.CreateRequest) error {
	if ask.ConfigFrom == nil || ask.ConfigFrom.Network == "" {
		ask.ConfigFrom = nil
		return nil
	}
	hasSubnets := ask.IPAM != nil && len(ask.IPAM.Config) > 0
	if ask.ConfigOnly || hasSubnets || len(ask.Options) > 0 {
		return wrong("a network with config-from cannot have options or subnets of its own, and cannot be config-only")
	}
	from, err := n.Find(ask.ConfigFrom.Network)
	if err != nil {
		return err
	}
	if !from.ConfigOnly {
		return wrong("cannot use config-from: the network %s is not config-only", from.Name)
	}
	ask.Options, ask.IPAM = maps.Clone(from.Options), &api.IPAM{Config: slices.Clone(from.IPAM.Config)}
	ask.EnableIPv4, ask.EnableIPv6 = &from.EnableIPv4, &from.EnableIPv6
	return nil
}
