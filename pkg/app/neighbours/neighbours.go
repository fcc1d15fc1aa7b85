// Package neighbours says whom a DNS name leads to on the networks of one node, which clients it can mislead, and which
// applications need each other. It follows boxd's resolver (lookup in pkg/box/network), and does no I/O.
// Package plan calls it on the workstation for a state that is wanted, and package workload in noded for the present one.
package neighbours

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Node has the members of one node's networks.
type Node []project.Member

// An answer has the members that answer to a name on one network.
type answer struct {
	network string
	servers []project.Member
}

// answers returns what each network of a client has for a name. The client gets ONLY the first answer. It gets the next
// one while all servers of the first are down.
func (n Node) answers(client project.Member, name string) (all []answer) {
	endpoints := n.inOrder(n.endpointsOf(client))
	name = cmp.Or(client.Links[name], name)
	for _, isQualified := range []bool{false, true} {
		for _, e := range endpoints {
			short, hasSuffix := name, false
			if isQualified {
				short, hasSuffix = strings.CutSuffix(name, "."+strings.ToLower(e.Network))
			}
			if hasSuffix != isQualified {
				continue
			}
			servers := lists.Filter(n, func(m project.Member) bool { return !m.IsAbsent && !m.IsBrief && hasName(m, e.Network, short) })
			if len(servers) > 0 {
				all = append(all, answer{e.Network, servers})
			}
		}
	}
	return all
}

func (n Node) endpointsOf(client project.Member) []project.Endpoint {
	for _, m := range n {
		if client.Via != "" && isSibling(m, client) && m.Service == client.Via {
			return m.Endpoints
		}
	}
	return client.Endpoints
}

// inOrder sorts a client's networks as boxd does.
func (n Node) inOrder(endpoints []project.Endpoint) []project.Endpoint {
	return slices.SortedFunc(slices.Values(endpoints), func(a, b project.Endpoint) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(n.reach(b.Network), n.reach(a.Network)), cmp.Compare(a.Network, b.Network))
	})
}

// reach ranks a network by its gateways. A network that nobody defines is created with one for IPv4.
func (n Node) reach(network string) (rank int) {
	gateways := project.Gateways{IPv4: true}
	for _, m := range n {
		if e, isOn := endpointOn(m, network); isOn && e.Gateways != nil {
			gateways = *e.Gateways
		}
	}
	if gateways.IPv6 {
		rank += 2
	}
	if gateways.IPv4 {
		rank++
	}
	return rank
}

// peersOf returns the other members that share a network with a client, whether they run or not.
func (n Node) peersOf(client project.Member) Node {
	endpoints := n.endpointsOf(client)
	return lists.Filter(n, func(m project.Member) bool { return !isSame(m, client) && sharedNetwork(m, endpoints) != "" })
}

// expectsOwn reports whether a name means a service of the client's own application.
func (n Node) expectsOwn(client project.Member, name string) bool {
	endpoints := n.endpointsOf(client)
	isMeant := func(m project.Member) bool {
		return isSibling(m, client) && slices.ContainsFunc(endpoints, func(e project.Endpoint) bool { return hasName(m, e.Network, name) })
	}
	return client.Links[name] == "" && (slices.Contains(client.Awaits, name) || slices.ContainsFunc(n, isMeant))
}

// SharedNetwork returns a network that two members are on, or "".
func SharedNetwork(a, b project.Member) string { return sharedNetwork(a, b.Endpoints) }

func sharedNetwork(m project.Member, endpoints []project.Endpoint) string {
	for _, e := range endpoints {
		if _, isOn := endpointOn(m, e.Network); isOn {
			return e.Network
		}
	}
	return ""
}

func endpointOn(m project.Member, network string) (project.Endpoint, bool) {
	return lists.Find(m.Endpoints, func(e project.Endpoint) bool { return e.Network == network })
}

func hasName(m project.Member, network, name string) bool {
	e, _ := endpointOn(m, network)
	return slices.Contains(e.Names, name)
}

func isSame(a, b project.Member) bool {
	return a.Application == b.Application && a.Service == b.Service
}

func isSibling(a, b project.Member) bool {
	return a.Application != "" && a.Application == b.Application
}

func isDatabase(m project.Member) bool { return m.Role == project.DatabaseRole }

func isStore(m project.Member) bool { return m.Role == project.StoreRole || isDatabase(m) }

// takesWrites reports whether a server has data, or can pass a request on to a store of its application.
func (n Node) takesWrites(server project.Member) bool {
	isItsStore := func(m project.Member) bool { return isSibling(m, server) && isStore(m) }
	return server.HasData || isStore(server) || slices.ContainsFunc(n.peersOf(server), isItsStore)
}

// Answer returns the members on the networks of a query, and the members that those can reach. It leaves out each used
// name that nobody answers to, because that may be part of a password.
func (n Node) Answer(q project.MemberQuery) Node {
	asked := lists.Map(q.Networks, func(network string) project.Endpoint { return project.Endpoint{Network: network} })
	var reached []project.Endpoint
	for _, m := range n {
		if sharedNetwork(m, asked) != "" {
			reached = append(reached, m.Endpoints...)
		}
	}
	members := lists.Filter(n, func(m project.Member) bool {
		return sharedNetwork(project.Member{Endpoints: n.endpointsOf(m)}, reached) != ""
	})
	known := slices.Clone(q.Names)
	for _, m := range members {
		for _, e := range m.Endpoints {
			known = append(known, e.Names...)
		}
	}
	for i, m := range members {
		members[i].Uses = slices.DeleteFunc(slices.Clone(m.Uses), func(name string) bool {
			short := name
			for _, e := range n.endpointsOf(m) {
				short = strings.TrimSuffix(short, "."+strings.ToLower(e.Network))
			}
			return m.Links[name] == "" && !slices.Contains(known, name) && !slices.Contains(known, short)
		})
	}
	return members
}
