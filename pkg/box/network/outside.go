package network

import (
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// An outsider is a container on a network that is not boxd's, such as a pod on a CNI network.
type outsider struct {
	v4, v6 netip.Prefix // its addresses with their subnets; either may be the zero value
	device string       // the host's interface towards v4
}

// PublishOutside is Publish for a container that got its addresses elsewhere. It stands in for
// the CNI plugin portmap, which needs iptables. End withdraws the ports.
func (n *Networks) PublishOutside(id, name string, s *api.EndpointSettings, ports api.PortMap) (api.PortMap, error) {
	o := &outsider{v4: netip.PrefixFrom(s.IPAddress, s.IPPrefixLen), v6: netip.PrefixFrom(s.GlobalIPv6Address, s.GlobalIPv6PrefixLen)}
	if o.v4.IsValid() && n.walled {
		var err error
		o.device, err = deviceTowards(o.v4.Addr())
		if err != nil {
			return nil, fmt.Errorf("cannot publish ports: the host has no route to %s: %w", o.v4.Addr(), err)
		}
	}
	n.mu.Lock()
	n.members[id] = &member{id: id, name: name, outside: o}
	n.mu.Unlock()
	chosen, err := n.Publish(id, ports)
	if err != nil || o.device == "" {
		return chosen, err
	}
	return chosen, enable("ipv4/conf/" + o.device + "/route_localnet") // AFTER the rules that guard it
}

// deviceTowards returns the interface on whose link an address is, or "" if it is behind a
// router: 127.0.0.0/8 is never let onto such a link.
func deviceTowards(address netip.Addr) (string, error) {
	routes, err := netlink.RouteGet(address.AsSlice())
	if err != nil {
		return "", err
	}
	if len(routes) == 0 || routes[0].Gw != nil {
		return "", nil
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return "", err
	}
	return link.Attrs().Name, nil
}

func (o *outsider) prefix(v6 bool) netip.Prefix {
	if v6 {
		return o.v6
	}
	return o.v4
}

// A hairpin is a port of an outsider, and clients whose replies would not pass through the host.
type hairpin struct {
	forward
	from netip.Prefix
}

func (o *outsider) hairpins(f forward) []hairpin {
	if f.to.Addr().Is6() {
		return []hairpin{{f, o.v6}}
	}
	return []hairpin{{f, o.v4}, {f, loopback()}}
}

// masqueradeMark is the bit of the packet mark that portmap uses for the same purpose.
const masqueradeMark = 1 << 13

// marking marks the first packet of a hairpin connection, BEFORE its destination is changed.
func (r ruler) marking(ports *nftables.Chain, w *wall) {
	for _, h := range w.hairpins {
		if h.to.Addr().Is6() != r.IsIPv6() || h.host.Addr().Is6() != r.IsIPv6() {
			continue
		}
		r.Rule(ports, nft.FromNetwork(h.from), r.destination(h.forward), nft.SetMark(masqueradeMark, masqueradeMark))
	}
}
