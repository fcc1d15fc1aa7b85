package project

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// A Network is a network that a service is on.
type Network struct {
	Resource
	Key         string
	Aliases     []string       // of the service
	Subnets     []netip.Prefix // the subnets that the project chooses
	NeedsSubnet bool           // the engine has to choose its IPv4 subnet
	Bridged     []netip.Prefix // those of Subnets that the node gets a route to
	IsInternal  bool
	HasOptions  bool
	HasAddress  bool // the service needs a certain subnet, which only an operator knows
}

// Parent returns the node's interface that the network needs, or "". The engine adds a VLAN to it.
func (n Network) Parent() string {
	parent, _, _ := strings.Cut(n.Options["parent"], ".")
	return parent
}

// Networks returns the networks in the service's Resources, sorted by key.
func (s Service) Networks() (networks []Network) {
	all, settings := s.Resources["networks"], get[map[string]object](s, "networks")
	for _, key := range slices.Sorted(maps.Keys(all)) {
		definition := field[object](all, key)
		var subnets []netip.Prefix
		for _, config := range field[[]object](field[object](definition, "ipam"), "config") {
			if subnet, err := netip.ParsePrefix(field[string](config, "subnet")); err == nil {
				subnets = append(subnets, subnet)
			}
		}
		hasIPv4 := slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Addr().Is4() })
		networks = append(networks, Network{
			Subnets: subnets, Bridged: bridged(definition, subnets), NeedsSubnet: !hasIPv4 && string(definition["enable_ipv4"]) != "false",
			Resource: field[Resource](all, key), Key: key, Aliases: field[[]string](settings[key], "aliases"),
			IsInternal: field[bool](definition, "internal"),
			HasOptions: len(definition) > 2, // beyond its name and an empty ipam
			HasAddress: settings[key]["ipv4_address"] != nil || settings[key]["ipv6_address"] != nil,
		})
	}
	return networks
}

// bridged leaves out the subnets of macvlan and ipvlan, and those in which a bridge has no address.
func bridged(definition object, subnets []netip.Prefix) []netip.Prefix {
	if driver := field[string](definition, "driver"); driver != "" && driver != "bridge" {
		return nil
	}
	const prefix = "com.docker.network.bridge."
	options := field[map[string]string](definition, "driver_opts")
	isInhibited, _ := strconv.ParseBool(options[prefix+"inhibit_ipv4"]) // the engine refuses another word
	return slices.DeleteFunc(slices.Clone(subnets), func(p netip.Prefix) bool {
		if p.Addr().Is4() {
			return isInhibited || options[prefix+"gateway_mode_ipv4"] == "isolated"
		}
		return options[prefix+"gateway_mode_ipv6"] == "isolated"
	})
}

// JoinedNetworks returns the engine's names for the networks that the Definition lists. With a NetworkMode it lists none.
func (s Service) JoinedNetworks() (names []string) {
	for _, key := range slices.Sorted(maps.Keys(get[object](s, "networks"))) {
		names = append(names, field[Resource](s.Resources["networks"], key).Name)
	}
	return names
}

// NetworkMode returns network_mode, which most services lack.
func (s Service) NetworkMode() string { return get[string](s, "network_mode") }

// HasLinks reports whether the service has links.
func (s Service) HasLinks() bool { return s.has("links") }

// Exposed returns the ports of expose.
func (s Service) Exposed() []string { return get[[]string](s, "expose") }

// DeclaresPorts reports whether the service has ports or expose.
func (s Service) DeclaresPorts() bool { return s.has("ports") || s.has("expose") }

// Overlaps reports whether a listener on an address would be in the port's way.
func (p Port) Overlaps(address netip.Addr) bool {
	own, _ := netip.ParseAddr(p.HostIP) // most ports have none
	isAny := func(a netip.Addr) bool { return !a.IsValid() || a.IsUnspecified() }
	return isAny(own) || isAny(address) || own == address.Unmap()
}
