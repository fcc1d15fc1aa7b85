// Package exposure decides which published ports are for the cluster only, and finds what a definition of an earlier
// release leaves open. The reader closes ports with it, a plan compares two revisions, and noded reports what is still
// open. All three use one rule, so a deploy ends every report. It does no I/O. See docs/adr/0182-closed-ports.md.
package exposure

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An Exposure is what a service leaves open, although its file has not asked for that.
type Exposure struct {
	// Ports are open to all hosts.
	Ports map[project.Port]project.Guard
	// Metadata says that the service can read the hoster's metadata service.
	Metadata bool
	// Site says that the containers of other applications reach the port that the node has opened for the proxy.
	Site bool
}

// Of returns the exposure of a service. all has the services of its application, or at least those on its node.
func Of(s project.Service, all []project.Service) Exposure {
	return Exposure{Ports: guards(s, all), Metadata: s.ReadsMetadataUnasked(), Site: sharesProxyPort(s)}
}

// Close changes each service so that it has no exposed Ports.
func Close(services []project.Service) error {
	for i, s := range services {
		exposed := guards(s, services)
		if _, hasIPv4 := waysIn(s); len(exposed) > 0 && !hasIPv4 {
			const format = "service %s: its ports are for the cluster only, which needs IPv4 on one of its networks; or publish them with an address, as in '[::]:5432:5432'"
			return fmt.Errorf(format, s.Name)
		}
		services[i] = s.WithClosedPorts(exposed)
	}
	return nil
}

// guards returns the ports that are open to all hosts without an address in the file, and must not be.
func guards(s project.Service, all []project.Service) map[project.Port]project.Guard {
	if isReachable, _ := waysIn(s); !isReachable || hasDefaultAddress(s) {
		return nil
	}
	ports, isServer, sites := s.Ports(), IsDatabase(s), sitePorts(s)
	databasePorts := wellKnownPorts(s, ports)
	for _, other := range all {
		if other.NetworkMode() == "service:"+s.Name { // s publishes the ports of both
			databasePorts = append(databasePorts, portsOfDatabase(other)...)
		}
	}
	found := map[project.Port]project.Guard{}
	for _, p := range ports {
		switch {
		case p.HostIP != "":
		case slices.Contains(sites, p.Target) && (p.Protocol == "tcp" || p.Target == 443): // HTTP/3 is on UDP
			found[p] = guardOfSite(s)
		case isServer, slices.Contains(databasePorts, p.Target) && p.Protocol == "tcp":
			found[p] = project.OfDatabase
		}
	}
	return found
}

func guardOfSite(s project.Service) project.Guard {
	if slices.ContainsFunc(s.Routes, func(r project.Route) bool { return r.Login != project.SiteLogin{} }) {
		return project.OfLogin
	}
	return project.OfSite
}

// sitePorts returns the container's ports that serve one of its sites. A web server has on port 443 what it has on port 80.
func sitePorts(s project.Service) []uint16 {
	ports := lists.Map(s.Routes, func(route project.Route) uint16 { return route.Port })
	if slices.Contains(ports, 80) {
		ports = append(ports, 443)
	}
	return ports
}

// waysIn reports whether a published port can lead to the service at all, and whether it can over IPv4.
func waysIn(s project.Service) (isReachable, hasIPv4 bool) {
	endpoints := s.Endpoints("")
	if len(endpoints) == 0 { // the default bridge has none either
		return s.NetworkMode() != "none", true
	}
	for _, e := range endpoints {
		isUnknown := e.Gateways == nil
		hasIPv4 = hasIPv4 || isUnknown || e.Gateways.IPv4
		isReachable = isReachable || hasIPv4 || e.Gateways.IPv6
	}
	return isReachable, hasIPv4
}

// hasDefaultAddress reports whether each network that can publish the service's ports gives an address to those that have none.
// 0.0.0.0 says nothing there: files copy it with the other options of the default bridge.
func hasDefaultAddress(s project.Service) bool {
	networks := slices.DeleteFunc(s.Networks(), func(n project.Network) bool { return n.IsInternal })
	return len(networks) > 0 && !slices.ContainsFunc(networks, func(n project.Network) bool {
		address := n.Options["com.docker.network.bridge.host_binding_ipv4"]
		return address == "" || address == "0.0.0.0"
	})
}

func sharesProxyPort(s project.Service) bool {
	return slices.ContainsFunc(s.Ports(), func(p project.Port) bool {
		isForProxy := p.IsPrivate() && p.Published == "" && !p.IsClosed()
		return isForProxy && !privateport.HasSite(s.DeclaredLabels()[privateport.SitesLabel], p.Target)
	})
}
