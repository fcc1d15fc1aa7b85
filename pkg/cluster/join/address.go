package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

// An assigned address is one that other nodes could reach.
type assigned struct {
	address    netip.Addr
	link       string
	index      int  // of the link
	hostPrefix bool // a /32 or a /128
	alias      bool // it has a label such as eth0:1
	leased     bool // it has a lifetime, as from DHCP or a router advertisement
	hostOnly   bool // it is on a bridge for containers or pods

	// Only chooseAddress sets these two, which say that a default route has it as its source.
	routed, routedByDHCP bool
}

// addresses lists them, IPv4 first.
func addresses() ([]assigned, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("cannot list the interfaces: %w", err)
	}
	var all []assigned
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		list, err := netlink.AddrList(nil, family)
		if err != nil {
			return nil, fmt.Errorf("cannot list the addresses: %w", err)
		}
		for _, a := range list {
			i := slices.IndexFunc(links, func(l netlink.Link) bool { return l.Attrs().Index == a.LinkIndex })
			address, _ := netip.AddrFromSlice(a.IP)
			passing := family == netlink.FAMILY_V6 && a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_DEPRECATED|unix.IFA_F_TENTATIVE) != 0
			if i >= 0 && a.Scope == unix.RT_SCOPE_UNIVERSE && address.IsGlobalUnicast() && !passing {
				link := links[i].Attrs().Name
				ones, bits := a.Mask.Size()
				all = append(all, assigned{
					address: address.Unmap(), link: link, index: a.LinkIndex,
					hostPrefix: ones == bits, alias: a.Label != "" && a.Label != link, leased: a.Flags&unix.IFA_F_PERMANENT == 0,
					hostOnly: isContainerBridge(links[i], links),
				})
			}
		}
	}
	return all, nil
}

// isContainerBridge reports whether a link is a bridge such as docker0 or cni0, with no port but those of containers.
func isContainerBridge(link netlink.Link, links []netlink.Link) bool {
	leadsOut := func(port netlink.Link) bool {
		return port.Attrs().MasterIndex == link.Attrs().Index && port.Type() != "veth"
	}
	return link.Type() == "bridge" && !slices.ContainsFunc(links, leadsOut)
}

// chooseAddress returns the address in subnet; or else the one that routes to the peers use; or
// else that of the default route; or else the only one that is not for containers. Floating addresses come last.
func chooseAddress(subnet netip.Prefix, peers []netip.Addr) (assigned, error) {
	all, err := addresses()
	if err != nil {
		return assigned{}, err
	}
	defaults, _ := netlink.RouteList(nil, netlink.FAMILY_ALL) // without routes, the last rule remains
	defaults = slices.DeleteFunc(defaults, func(r netlink.Route) bool { return r.Dst != nil && !r.Dst.IP.IsUnspecified() })
	for i := range all {
		all[i].noteSource(defaults)
	}
	all = ownFirst(all)
	outward := slices.DeleteFunc(slices.Clone(all), func(a assigned) bool { return a.hostOnly })
	tests := []func(assigned) bool{func(a assigned) bool { return subnet.Contains(a.address) }}
	if !subnet.IsValid() {
		for _, peer := range peers {
			if routes, err := netlink.RouteGet(peer.AsSlice()); err == nil && len(routes) > 0 {
				tests = append(tests, leadsToPeer(routes[0], all))
			}
		}
		for _, r := range defaults {
			tests = append(tests, func(a assigned) bool { return a.suits(r) })
		}
		tests = append(tests, func(a assigned) bool { return len(outward) == 1 && !a.hostOnly })
	}
	for _, test := range tests {
		if i := slices.IndexFunc(all, test); i >= 0 {
			return all[i], nil
		}
	}
	switch {
	case subnet.IsValid():
		return assigned{}, fmt.Errorf("this node has no address in %s", subnet)
	case len(outward) == 0:
		return assigned{}, errors.New("this node has no network address")
	}
	return assigned{}, errors.New("this node has several addresses and no default route: choose one with --subnet")
}

func (a *assigned) noteSource(defaults []netlink.Route) {
	for _, r := range defaults {
		if r.Src.Equal(a.address.AsSlice()) {
			a.routed = true
			a.routedByDHCP = a.routedByDHCP || r.Protocol == unix.RTPROT_DHCP
		}
	}
}

// leadsToPeer returns a test for the source address of a route to a peer. A server may send through its
// gateway from a floating address, and then the lease on that link passes instead.
func leadsToPeer(r netlink.Route, all []assigned) func(assigned) bool {
	address, _ := netip.AddrFromSlice(r.Src) // find reports one that is not valid
	source, found := find(all, address.Unmap())
	if r.Gw != nil && source.hasLeaseBeside(all) {
		return func(a assigned) bool {
			return a.leased && a.index == source.index && a.address.Is4() == source.address.Is4()
		}
	}
	return func(a assigned) bool { return found && a == source }
}

// suits reports whether an address may be chosen for a default route. An IPv4 /32 has no neighbors, so it
// needs a route of its own family: on an IPv6-only server, Hetzner's leads only to the metadata service.
func (a assigned) suits(r netlink.Route) bool {
	isIsolated := a.address.Is4() && a.hostPrefix && r.Family == netlink.FAMILY_V6
	return a.index == r.LinkIndex && !isIsolated
}

// CurrentAddress returns the address that a member should have now. It keeps the recorded one
// while that is assigned, or while its subnet or interface has only floating ones.
func CurrentAddress(s local.State) netip.Addr {
	all, _ := addresses() // it is asked again soon
	return currentAddress(s, all, time.Now())
}

// SecondAddress returns a member's address of the other family, on the same interface, or the zero value.
func SecondAddress(s local.State) netip.Addr {
	all, err := addresses()
	if err != nil {
		return s.Node.SecondAddress
	}
	return secondAddress(s, all)
}

// CheckAddress fails if a member has lost its address, and has none to take instead.
func CheckAddress(s local.State) error {
	if isOwn(CurrentAddress(s)) {
		return nil
	}
	return fmt.Errorf("%s is no longer assigned to this node; to advertise another address, run 'sudo nodectl init --subnet ADDRESS/%d' on it",
		s.Node.Address, s.Node.Address.BitLen())
}

// ObserveAddresses records which of the node's addresses are floating, and returns the state.
func (h Host) ObserveAddresses(ctx context.Context) (s local.State, err error) {
	all, err := addresses()
	if err != nil {
		return s, err
	}
	err = h.locked(ctx, func() error {
		s, err = h.Root.State()
		if err != nil {
			return err
		}
		history := observe(s, all, time.Now())
		if reflect.DeepEqual(history, s.Addresses) {
			return nil
		}
		s.Addresses = history
		return h.save(s)
	})
	return s, err
}

// advertisesCurrent reports whether the cluster knows the address that the node should have.
func (h Host) advertisesCurrent() bool {
	s, err := h.Root.State()
	return err == nil && CurrentAddress(s) == s.Node.Address
}

// releaseResolver takes noded's DNS out of resolv.conf.
func (h Host) releaseResolver() error { return resolv.UseLocal(string(h.Root), false) }

// resolve returns the addresses of a token's peer; none if it cannot be resolved yet.
func resolve(ctx context.Context, peer string) []netip.Addr {
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", peer)
	for i := range found {
		found[i] = found[i].Unmap()
	}
	return found
}

func isOwn(address netip.Addr) bool {
	all, _ := addresses() // chooseAddress reports the error
	return slices.ContainsFunc(all, func(a assigned) bool { return a.address == address })
}
