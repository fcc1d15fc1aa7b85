package facts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/plan"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// readProxy sets the facts about the proxy for HTTPS, except for what it serves now, which the judge knows.
func (r *Reader) readProxy(c *Change) {
	c.Proxy = plan.Proxy{IsServing: records.IsServing(r.InEffect(project.ProxyGroup)), IsManaged: !r.IsDeployer(), Served: c.Proxy.Served, Answering: c.Proxy.Answering}
	if d := c.Project.Draft; len(d.Routes) > 0 {
		c.Proxy.Nodes = r.ProxyNodes(d)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		for _, route := range r.InEffect(name).Routes {
			if name != c.Now.Name {
				c.Proxy.Others = append(c.Proxy.Others, route.Host)
			}
		}
	}
}

// noteDomains says where each new domain has to lead.
func (r *Reader) noteDomains(ctx context.Context, c *Change) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var proxies []registry.Node
	var places []string
	for _, name := range c.Proxy.Nodes {
		proxies = append(proxies, r.Nodes[name])
		places = append(places, fmt.Sprintf("%s (%s)", name, r.Nodes[name].Address))
	}
	hasNewDomain := false
	for _, route := range c.Wanted.Revision.Routes {
		if slices.ContainsFunc(c.Now.Revision.Routes, func(old project.Route) bool { return old.Host == route.Host }) {
			continue
		}
		hasNewDomain = true
		c.notef("https: %s has to lead to the ports 80 and 443 of %s%s", route.Host, strings.Join(places, ", "), describeRecords(ctx, route.Host, proxies))
	}
	if !hasNewDomain || r.IsDeployer() {
		return
	}
	if settings, err := r.ProxySettings(context.WithoutCancel(ctx)); err == nil { // the start of the proxy reports an error
		c.notef("https: a name without its own certificate gets one from %s, under that CA's terms", settings.Directory)
	}
}

// describeRecords returns "" if a name leads only to the proxies, or if the resolver does not say.
func describeRecords(ctx context.Context, host string, proxies []registry.Node) string {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host+".")
	if failure, is := errors.AsType[*net.DNSError](err); is && failure.IsNotFound {
		return "; it has no DNS record yet"
	}
	for _, address := range found {
		address = address.Unmap()
		if !slices.ContainsFunc(proxies, func(n registry.Node) bool { return n.Address == address || n.SecondAddress == address }) {
			return fmt.Sprintf("; it resolves to %s, which has to forward them", address)
		}
	}
	return ""
}
