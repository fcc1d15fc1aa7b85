package join

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// This file decides which of its addresses a node advertises. It does no I/O.

const (
	// returnWithin is how long after a move a node goes back to its former address. The new one
	// may have been a floating address that nothing gave away.
	returnWithin = time.Hour
	maxBeside    = 32
)

// looksFloating reports whether an address has a form that keepalived, kube-vip and Pacemaker give
// theirs. Some clouds give the node's own address a host prefix too.
func (a assigned) looksFloating(ownHasHostPrefix bool) bool {
	oddPrefix := a.hostPrefix && !ownHasHostPrefix
	return a.alias || oddPrefix
}

// floating reports whether an address may move to another host.
func floating(a assigned, history local.AddressHistory) bool {
	return a.looksFloating(history.HostPrefix) || slices.Contains(history.Beside, a.address)
}

func find(all []assigned, address netip.Addr) (assigned, bool) {
	return lists.Find(all, func(a assigned) bool { return a.address == address })
}

// inScope returns the addresses in the node's subnet or, without one, on its interface.
func inScope(s local.State, all []assigned) []assigned {
	return slices.DeleteFunc(slices.Clone(all), func(a assigned) bool {
		if s.Subnet.IsValid() {
			return !s.Subnet.Contains(a.address)
		}
		alike := a.link == s.Interface && a.address.Is4() == s.Node.Address.Is4()
		return a.address != s.Node.Address && !alike
	})
}

func currentAddress(s local.State, all []assigned, now time.Time) netip.Addr {
	candidates, history := inScope(s, all), s.Addresses
	_, formerIsBack := find(candidates, history.Former)
	if formerIsBack && now.Sub(history.Moved).Abs() < returnWithin {
		return history.Former
	}
	if _, held := find(candidates, s.Node.Address); held {
		return s.Node.Address
	}
	for _, a := range candidates {
		if !floating(a, history) {
			return a.address
		}
	}
	toldToMove := s.Subnet.IsValid() && !s.Subnet.Contains(s.Node.Address)
	if toldToMove && len(candidates) > 0 {
		return ownFirst(candidates)[0].address
	}
	return s.Node.Address
}

// doubt ranks an address by how likely it is to move to another host. The order in which the kernel
// lists addresses says little, because networkd assigns the static ones before it has a lease.
func (a assigned) doubt() int {
	looksOwn := !a.looksFloating(false)
	signs := []bool{a.routedByDHCP, looksOwn && a.routed, looksOwn, a.leased, a.routed, true}
	return slices.Index(signs, true)
}

// ownFirst sorts the addresses of each family, so that those that may be floating come last.
func ownFirst(all []assigned) []assigned {
	return slices.SortedStableFunc(slices.Values(all), func(a, b assigned) int {
		return cmp.Or(a.address.BitLen()-b.address.BitLen(), a.doubt()-b.doubt())
	})
}

// hasLeaseBeside reports whether a static address that looks floating shares its link with a lease of its family.
func (a assigned) hasLeaseBeside(all []assigned) bool {
	isLease := func(other assigned) bool {
		return other.leased && other.index == a.index && other.address.Is4() == a.address.Is4()
	}
	return !a.leased && a.looksFloating(false) && slices.ContainsFunc(all, isLease)
}

// observe returns the history after a look at the addresses. It learns only while the node holds its own.
func observe(s local.State, all []assigned, now time.Time) local.AddressHistory {
	history := s.Addresses
	own, held := find(all, s.Node.Address)
	if !held {
		return history
	}
	if history.Own != own.address {
		previous := history
		history = local.AddressHistory{Own: own.address}
		if previous.Own.IsValid() && previous.Former != own.address {
			history.Former, history.Moved = previous.Own, now.UTC().Truncate(time.Second)
		}
	}
	history.HostPrefix = own.hostPrefix
	history.Beside = slices.Clone(history.Beside)
	for _, a := range inScope(s, all) {
		// DHCP and router advertisements give out a node's own addresses, also a second one.
		another := a.address != own.address && !a.leased
		if another && !floating(a, history) {
			history.Beside = append(history.Beside, a.address)
		}
	}
	history.Beside = history.Beside[max(0, len(history.Beside)-maxBeside):]
	return history
}

// secondAddress keeps the recorded one while that is assigned.
func secondAddress(s local.State, all []assigned) netip.Addr {
	link := s.Interface
	if own, held := find(all, s.Node.Address); held {
		link = own.link
	}
	candidates := slices.DeleteFunc(slices.Clone(all), func(a assigned) bool {
		otherFamily := a.address.Is4() != s.Node.Address.Is4()
		return a.link != link || !otherFamily || a.looksFloating(a.leased) // DHCPv6 leases have a host prefix
	})
	if _, held := find(candidates, s.Node.SecondAddress); held {
		return s.Node.SecondAddress
	}
	if len(candidates) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(candidates, func(a, b assigned) int { return a.address.Compare(b.address) }).address
}
