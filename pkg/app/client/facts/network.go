package facts

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// readNetwork sets the facts about the ways between the nodes. It comes AFTER readProxy.
func (r *Reader) readNetwork(c *Change) {
	c.Hosts = map[string]plan.Host{}
	for name, n := range r.Catalog.Nodes {
		_, isUp := r.Catalog.Live[name]
		c.Hosts[name] = plan.Host{Address: n.Address, SecondAddress: n.SecondAddress, IsUp: isUp}
	}
	c.Tunnels = map[string]tunnel.Report{}
	for name, status := range r.Catalog.Live {
		c.Tunnels[name] = status.Tunnel
	}
	for _, name := range slices.Sorted(maps.Keys(r.Catalog.Groups)) {
		if name != c.Now.Name {
			c.Proxy.Upstreams = append(c.Proxy.Upstreams, r.upstreamsOf(name)...)
		}
	}
}

func (r *Reader) upstreamsOf(group string) (all []plan.Upstream) {
	revision := r.Catalog.InEffect(group)
	for _, route := range revision.Routes {
		isForwarded := route.Redirect == "" && !slices.Contains(revision.Stopped, route.Service)
		for _, service := range revision.Services {
			if service.Name == route.Service && isForwarded {
				all = append(all, plan.Upstream{Host: route.Name(), Nodes: r.Catalog.NodesFor(revision.Selector, service)})
			}
		}
	}
	return all
}
