package network

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides where containers may connect to. limits.go tells the kernel.

// A limit is what a container's labels say about its connections.
type limit struct {
	// policy is "", egress.NoMetadata, or egress.Confined with the name of the application.
	policy      string
	application string // "" for a container of none
	service     string
	sitePorts   string // see privateport.SitesLabel
	detours     []privateport.Detour

	written string // the policy that its network namespace has
}

const confinedPrefix = egress.Confined + " to "

func limitOf(id string, labels map[string]string) limit {
	l := limit{
		policy: labels[egress.Label], application: labels[project.GroupLabel], sitePorts: labels[privateport.SitesLabel],
		service: labels["com.docker.compose.service"], detours: privateport.ParseDetours(labels[privateport.DetoursLabel]),
	}
	if l.policy == egress.Confined {
		l.policy = confinedPrefix + cmp.Or(l.application, id)
	}
	return l
}

func (l limit) isConfined() bool { return strings.HasPrefix(l.policy, confinedPrefix) }

func (l limit) strictness() int {
	if l.isConfined() {
		return 2
	}
	return min(len(l.policy), 1)
}

// sites returns the member's ports that are only for the proxy.
func (m *member) sites() (all []confine.Site) {
	for _, p := range m.published {
		isChosen := p.isPrivate() && !p.udp && p.host.Port() >= privateport.FirstChosen && p.host.Port() <= privateport.LastChosen
		if !isChosen || !privateport.HasSite(m.limit.sitePorts, p.to.Port()) {
			continue
		}
		s := confine.Site{Application: m.limit.application, Port: p.host.Port()}
		for _, address := range m.addresses() {
			s.Targets = append(s.Targets, netip.AddrPortFrom(address, p.to.Port()))
		}
		all = append(all, s)
	}
	return all
}

// addresses returns the member's addresses on all its networks, sorted.
func (m *member) addresses() (all []netip.Addr) {
	for _, s := range m.plugs {
		all = append(all, addresses(s)...)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// wantedLimits returns the node's rules, in an order that depends only on their content. The caller holds mu.
func (n *Networks) wantedLimits(ports confine.Ports, isNode bool) confine.Limits {
	l := confine.Limits{Policies: map[string]confine.Policy{}}
	members := lists.InKeyOrder(n.members)
	l.Sites = lists.FlatMap(members, (*member).sites)
	define := func(of limit) {
		if _, isDefined := l.Policies[of.policy]; !isDefined && of.policy != "" {
			l.Policies[of.policy] = policyOf(of, members, ports, n.limits.metadata)
		}
	}
	for _, m := range members {
		define(m.limit)
	}
	for _, id := range slices.Sorted(maps.Keys(n.all)) {
		one := n.all[id]
		if one.Driver != "bridge" {
			continue
		}
		l.Clients = append(l.Clients, clientsOn(id, Device(one), one.Options[optionKeep] != "", members)...)
		if isNode && !one.Internal {
			l.Marked = append(l.Marked, Device(one))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.limits.guests)) {
		if g := n.limits.guests[id]; g.namespace == nil {
			define(g.limit)
			l.Clients = append(l.Clients, g.client())
		}
	}
	return l
}

func policyOf(l limit, members []*member, ports confine.Ports, metadata []netip.Addr) confine.Policy {
	p := confine.Policy{Metadata: metadata, IsConfined: l.isConfined()}
	if !p.IsConfined {
		return p
	}
	p.Ports = ports[l.application]
	for _, m := range members {
		isOwn := m.limit.policy == l.policy || l.application != "" && m.limit.application == l.application
		if isOwn {
			p.Addresses = append(p.Addresses, m.addresses()...)
		}
	}
	return p
}

// clientsOn gives a bridge the strictest policy of its members, and lists the members that have another. So a container
// gains nothing by taking a free address. The host's own bridge may have other hosts on it, which get no policy.
func clientsOn(network, bridge string, isForeign bool, members []*member) (all []confine.Client) {
	var strictest limit
	for _, m := range members {
		if m.plugs[network] != nil && !isForeign && m.limit.strictness() > strictest.strictness() {
			strictest = m.limit
		}
	}
	for _, m := range members {
		if m.plugs[network] == nil || m.limit.policy == strictest.policy {
			continue
		}
		for _, address := range addresses(m.plugs[network]) {
			all = append(all, confine.Client{Bridge: bridge, Address: address, Policy: m.limit.policy})
		}
	}
	if strictest.policy != "" {
		all = append(all, confine.Client{Bridge: bridge, Policy: strictest.policy})
	}
	return all
}

// seenInside returns a policy for the container's own network namespace, where no detour has changed a port yet.
func (l limit) seenInside(p confine.Policy) confine.Policy {
	own := p.Ports
	p.Ports = slices.Clone(own)
	for _, port := range own {
		for _, d := range l.detours {
			if d.To == port.Address.Port() && port.UDP == (d.Protocol == "udp") {
				p.Ports = append(p.Ports, confine.Port{Address: netip.AddrPortFrom(port.Address.Addr(), d.From), UDP: port.UDP})
			}
		}
	}
	return p
}
