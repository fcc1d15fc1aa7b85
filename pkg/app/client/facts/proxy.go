package facts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// readProxy sets the facts about the proxy for HTTPS, except for what it serves now, which the judge knows.
func (r *Reader) readProxy(c *Change) {
	c.Proxy = plan.Proxy{IsServing: records.IsServing(r.Catalog.InEffect(project.ProxyGroup)), IsManaged: !r.Catalog.IsDeployer(), Served: c.Proxy.Served, Answering: c.Proxy.Answering}
	if d := c.Project.Draft; len(d.Routes) > 0 {
		c.Proxy.Nodes = r.Catalog.ProxyNodes(d)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Catalog.Groups)) {
		for _, route := range r.Catalog.InEffect(name).Routes {
			if name != c.Now.Name && !slices.Contains(c.Proxy.Others, route.Host) {
				c.Proxy.Others = append(c.Proxy.Others, route.Host)
			}
		}
	}
}

// noteDomains says where a domain leads and has to lead, if it is new, or if its service or the proxy gets other nodes.
func (r *Reader) noteDomains(ctx context.Context, c *Change) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	proxies, hosts := c.Proxy.Nodes, []string(nil)
	if c.Now.Name == project.ProxyGroup {
		wanted, _ := c.Wanted.Find(project.ProxyService)
		proxies = wanted.Nodes
		if c.changesNodesOf(project.ProxyService) {
			hosts = c.Proxy.Others
		}
	}
	hasNewDomain := false
	for _, route := range c.Wanted.Revision.Routes {
		isNew := !slices.ContainsFunc(c.Now.Revision.Routes, func(old project.Route) bool { return old.Host == route.Host })
		if c.IsRevision && (isNew || c.changesNodesOf(route.Service)) && !slices.Contains(hosts, route.Host) {
			hosts = append(hosts, route.Host)
		}
		hasNewDomain = hasNewDomain || isNew
	}
	if len(hosts) > 0 && r.Catalog.IsRehearsal(ctx) { // the records have to keep leading to the real cluster
		return
	}
	for _, host := range hosts {
		c.notef("https: %s %s", host, r.describeWay(ctx, host, proxies, c.Intent.Words))
	}
	isLeftBehind := slices.ContainsFunc(c.Wanted.Revision.Routes, func(route project.Route) bool {
		wanted, _ := c.Wanted.Find(route.Service)
		return c.changesNodesOf(route.Service) && len(wanted.Nodes) > 0 && !slices.ContainsFunc(wanted.Nodes, func(node string) bool { return slices.Contains(proxies, node) })
	})
	if c.IsRevision && isLeftBehind && c.Proxy.IsServing && len(proxies) > 0 { // its node may have been removed
		c.notef("https: the proxy stays on %s; %s moves it", strings.Join(proxies, ", "), c.Intent.Words.OfAppctl().Quote("https", "", "--node", "NODE"))
	}
	if !hasNewDomain || r.Catalog.IsDeployer() {
		return
	}
	if settings, err := r.Catalog.ProxySettings(context.WithoutCancel(ctx)); err == nil { // the start of the proxy reports an error
		c.notef("https: a name without its own certificate gets one from %s, under that CA's terms", settings.Directory)
	}
}

// changesNodesOf reports whether a service that exists gets other nodes.
func (c *Change) changesNodesOf(service string) bool {
	now, exists := c.Now.Find(service)
	wanted, _ := c.Wanted.Find(service)
	return exists && !slices.Equal(now.Nodes, wanted.Nodes)
}

// describeWay continues a sentence about a domain, given the nodes that will run the proxy.
func (r *Reader) describeWay(ctx context.Context, host string, proxies []string, words advice.Words) string {
	places := lists.Map(proxies, func(name string) string { return fmt.Sprintf("%s (%s)", name, r.Catalog.Nodes[name].Address) })
	text := "has to lead to the ports 80 and 443 of " + strings.Join(places, ", ")
	if len(proxies) == 0 {
		text = "has to lead to the node on which " + words.OfAppctl().Quote("https", "", "--node", "NODE") + " starts the proxy"
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host+".")
	if failure, is := errors.AsType[*net.DNSError](err); is && failure.IsNotFound {
		return text + "; it has no DNS record yet"
	}
	return text + describeRecords(found, proxies, r.Catalog.Nodes)
}

// describeRecords names the first address of a domain that is no proxy's. It returns "" if the resolver has given none.
func describeRecords(found []netip.Addr, proxies []string, nodes map[string]registry.Node) string {
	for _, address := range found {
		owner := ""
		for name, n := range nodes {
			if n.Address == address.Unmap() || n.SecondAddress == address.Unmap() {
				owner = name
			}
		}
		switch {
		case owner == "":
			return fmt.Sprintf("; it resolves to %s, so change its DNS record, unless that address forwards them", address.Unmap())
		case !slices.Contains(proxies, owner):
			return fmt.Sprintf("; it leads to %s (%s) now, so change its DNS record", owner, address.Unmap())
		}
	}
	if len(found) > 0 {
		return ", and does"
	}
	return ""
}
