package tunnel

import (
	"net/netip"
	"slices"
)

// A Floating address moves with a lock. The tunnel carries its traffic to the node that holds the lock.
type Floating struct {
	Address netip.Addr `json:"address"`
	// Holder is the name of a node. In a Config it is empty for the node itself.
	Holder string `json:"holder,omitempty"`
	// Interface is the one whose subnet has the address, if this node has such an interface.
	Interface string `json:"interface,omitempty"`
}

// floating returns the floating addresses for a Config. It leaves out a node's own address, which no lock can take.
func (v View) floating() (all []Floating) {
	for address, holder := range v.Floating {
		_, isMember := v.find(holder)
		isOfNode := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Address == address || m.SecondAddress == address })
		if !isMember || isOfNode || !address.IsGlobalUnicast() || address.Is4In6() || address.Zone() != "" {
			continue
		}
		if holder == v.Self {
			holder = ""
		}
		all = append(all, Floating{Address: address, Holder: holder})
	}
	slices.SortFunc(all, func(a, b Floating) int { return a.Address.Compare(b.Address) })
	return all
}

// sharesFamily reports whether the pair has addresses of an address's family. Without those, the peer would accept no source.
func (p Peer) sharesFamily(address netip.Addr) bool {
	return slices.ContainsFunc(p.Addresses, func(a netip.Addr) bool { return a.Is4() == address.Is4() })
}

// Behind returns the addresses that the tunnel reaches at a peer: its own, and the floating ones that it holds.
func (c Config) Behind(p Peer) []netip.Addr {
	all := slices.Clone(p.Addresses)
	for _, f := range c.Floating {
		if f.Holder == p.Name && p.sharesFamily(f.Address) {
			all = append(all, f.Address)
		}
	}
	return all
}

// closedFloating returns the floating addresses of the closed peers. It also has those that the node itself holds, because
// the node would send their traffic to the last holder in clear until it has added them to an interface.
func (c Config) closedFloating() (all []netip.Addr) {
	for _, f := range c.Floating {
		closes := func(p Peer) bool {
			return p.IsClosed() && p.sharesFamily(f.Address) && (f.Holder == p.Name || f.Holder == "")
		}
		if slices.ContainsFunc(c.Peers, closes) {
			all = append(all, f.Address)
		}
	}
	return all
}

// Followers returns the addresses of the closed peers, which accept a floating address as a source in the tunnel.
func (c Config) Followers() (all []netip.Addr) {
	for _, p := range c.Peers {
		if p.IsClosed() {
			all = append(all, p.Addresses...)
		}
	}
	return all
}
