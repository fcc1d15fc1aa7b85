package plan

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// This file finds the traffic that would cross between two nodes without encryption.

// A Host is what a plan knows of a node's network.
type Host struct {
	Address, SecondAddress netip.Addr
	IsUp                   bool
}

// An Upstream is a service of another application that the proxy for HTTPS connects to.
type Upstream struct {
	Host  string // its domain
	Nodes []string
}

// risksOfClearTraffic has at most one risk for each service and each domain.
func risksOfClearTraffic(f Facts) (all []Risk) {
	if !f.IsRevision {
		return nil
	}
	proxies, upstreams := f.Proxy.Nodes, []Upstream(nil)
	for _, s := range f.Wanted.Services {
		if !s.KeepsRunning() {
			continue
		}
		if hop := f.clearHop(f.clientsOf(s), s.Nodes, s.HasPrivatePorts()); hop != "" {
			all = append(all, Risk{Kind: TrafficInClear, Service: s.Name, Detail: hop})
		}
		for _, route := range s.Routes {
			if route.Redirect == "" {
				upstreams = append(upstreams, Upstream{route.Name(), s.Nodes})
			}
		}
		if f.Wanted.Name == project.ProxyGroup {
			proxies, upstreams = s.Nodes, f.Proxy.Upstreams
		}
	}
	for _, u := range upstreams {
		if hop := f.clearHop(proxies, u.Nodes, true); hop != "" {
			all = append(all, Risk{Kind: VisitsInClear, Object: u.Host, Detail: hop})
		}
	}
	return all
}

// clearHop describes the first way from a client to a server that others can read, or returns "".
func (f Facts) clearHop(clients, servers []string, isPrivatePort bool) string {
	for _, server := range servers {
		for _, client := range without(clients, []string{server}) {
			from, to := f.Hosts[client].addressFor(isPrivatePort), f.Hosts[server].addressFor(isPrivatePort)
			if why := whyClear(tunnel.Between(f.Tunnels, client, server), tunnel.IsPublic(from) || tunnel.IsPublic(to)); why != "" {
				return fmt.Sprintf("from %s (%s) to %s (%s), because %s", client, from, server, to, why)
			}
		}
	}
	return ""
}

// whyClear returns "" for traffic that is encrypted, or that stays on a private network where no tunnel is expected.
func whyClear(state tunnel.State, isPublic bool) string {
	switch {
	case state == tunnel.Clear, state == tunnel.Connecting:
		return "those nodes have no tunnel yet; 'nodectl problems' says why"
	case state == tunnel.Off && isPublic:
		return "the tunnel is off; 'nodectl settings --tunnel on' turns it on"
	case state == tunnel.Unknown && isPublic:
		return "neither node reports a tunnel"
	}
	return ""
}

// clientsOf returns the nodes from which containers may connect to a service on another node.
func (f Facts) clientsOf(s Service) (nodes []string) {
	if len(s.Ports()) == 0 {
		return nil
	}
	if len(f.Wanted.Services) == 1 && s.HasPrivatePorts() { // which can only be meant for other projects
		return slices.Sorted(maps.Keys(f.Hosts))
	}
	for _, other := range f.Wanted.Services {
		uses := s.HasPrivatePorts() || slices.Contains(other.After, s.Name) || other.NamesHost(s.Name)
		if other.Name != s.Name && uses {
			nodes = append(nodes, other.Nodes...)
		}
	}
	if prefersOwnNode := !s.IsBalanced && s.Lock == nil; prefersOwnNode {
		return without(nodes, s.Nodes)
	}
	return nodes
}

// addressFor returns the address that the traffic uses. Private ports have only IPv4.
func (h Host) addressFor(privatePort bool) netip.Addr {
	if privatePort && !h.Address.Is4() {
		return h.SecondAddress
	}
	return h.Address
}
