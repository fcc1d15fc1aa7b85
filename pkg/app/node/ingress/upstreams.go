package ingress

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// The cluster's DNS would not do for Caddy: any container on any node can register under a service's name there.

const (
	// resolverAddress has a port that only root can take while noded is away.
	resolverAddress = "127.198.19.1:753"
	// upstreamZone follows a site's name in a request, and a node's address in a response.
	upstreamZone = ".https.corebox."
	// maxUpstreams fit into one datagram. Each response has another choice.
	maxUpstreams = 16
	shortID      = 12 // the digits of a container's ID
)

// ServeDNS responds with the healthy containers behind a name. After an error, Caddy keeps the last upstreams.
func (v *view) ServeDNS(w dns.ResponseWriter, request *dns.Msg) {
	if len(request.Question) != 1 { // the server checks only the count in the header
		return
	}
	response, name := new(dns.Msg).SetReply(request), request.Question[0].Name
	response.Authoritative, response.Compress = true, true
	label, asksForPassword := strings.CutPrefix(strings.TrimSuffix(name, upstreamZone), lockedLabel)
	route := v.routeOf(label)
	targets := v.targets(route.Name())
	if !asksForPassword && v.isLocked(route.Host) { // AFTER the targets, which may belong to a new revision
		targets = []netip.AddrPort{nowhere()}
	}
	for _, upstream := range targets {
		response.Answer = append(response.Answer, &dns.SRV{
			Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeSRV, Class: dns.ClassINET}, Port: upstream.Port(), Target: nameOf(upstream.Addr()),
		})
	}
	if len(response.Answer) == 0 {
		response.Rcode = dns.RcodeServerFailure
	}
	_ = w.WriteMsg(response) // Caddy asks again
}

// nowhere refuses every connection. It makes Caddy forget a port that another container may get.
func nowhere() netip.AddrPort { return netip.AddrPortFrom(privateport.Address(), 0) }

// OwnServices lists the healthy services of this node without the store. Its zero value is ready to use.
type OwnServices struct {
	list atomic.Pointer[func() []service.Instance]
}

// Set takes the function that lists them, or nil while there is none.
func (o *OwnServices) Set(list func() []service.Instance) { o.list.Store(&list) }

func (o *OwnServices) get() (all []service.Instance, isKnown bool) {
	if o == nil {
		return nil, false
	}
	list := o.list.Load()
	if list == nil || *list == nil {
		return nil, false
	}
	return (*list)(), true
}

// targets returns the upstreams. If there are none, it returns the last known upstreams for which the store cannot speak.
func (v *view) targets(host string) []netip.AddrPort {
	upstreams := v.upstreams(host)
	if !slices.Contains(upstreams, nowhere()) {
		return upstreams
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	unheard := slices.DeleteFunc(slices.Clone(v.lastKnown[host]), func(i service.Instance) bool { return !v.silent[i.Node] })
	return v.addresses(v.behind(host, unheard))
}

// upstreams returns the healthy containers behind a name, and none while they are not known.
func (v *view) upstreams(host string) []netip.AddrPort {
	own, knowsOwn := v.own.get()
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.isKnown() {
		return nil
	}
	instances := v.registered()
	if knowsOwn {
		others := slices.DeleteFunc(instances, func(i service.Instance) bool { return i.Node == v.node })
		instances = slices.Concat(own, others)
	}
	return v.addresses(v.behind(host, instances))
}

// registered returns the instances in the store. The caller has the mutex, as for behind and addresses.
func (v *view) registered() (all []service.Instance) {
	for key, i := range v.instances {
		if i.Key() == layout.Services+key { // the store checks only the node in the key
			all = append(all, i)
		}
	}
	return all
}

// behind returns the instances that are to get the requests for a name.
func (v *view) behind(host string, instances []service.Instance) (found []service.Instance) {
	revisions := v.revisions()
	slices.SortFunc(revisions, func(a, b revision) int { return a.Number - b.Number })
	var earlier project.Route
	for _, r := range revisions {
		at := slices.IndexFunc(r.Routes, func(route project.Route) bool { return route.Name() == host })
		if at < 0 {
			continue
		}
		route := r.Routes[at]
		if len(found) > 0 && route.Service == earlier.Service && route.Port != earlier.Port {
			continue // the new port may be a mistake, which a health check need not notice
		}
		earlier = route
		for _, i := range instances {
			if isBehind(route, i) && v.addressFor(i.Node).Is4() && runs(r.Revision, route.Service, v.nodes[i.Node]) {
				found = append(found, i)
			}
		}
	}
	return found
}

// addresses returns the addresses of some instances, or nowhere.
func (v *view) addresses(instances []service.Instance) []netip.AddrPort {
	found := map[netip.AddrPort]bool{}
	for _, i := range instances {
		if len(found) < maxUpstreams {
			found[netip.AddrPortFrom(v.addressFor(i.Node), i.Port)] = true
		}
	}
	if len(found) == 0 {
		found[nowhere()] = true
	}
	return slices.Collect(maps.Keys(found))
}

// addressFor returns where the proxy reaches a node's ports. A connection to its own node goes through loopback, so the
// container sees its network's gateway. Many images believe X-Forwarded-For only from such a private address.
func (v *view) addressFor(node string) netip.Addr {
	if node == v.node {
		return privateport.Address()
	}
	return addressOf(v.nodes[node])
}

// isBehind prefers the port to the registered name, which the next revision may give to another port.
func isBehind(route project.Route, i service.Instance) bool {
	name, _, _ := strings.Cut(i.ID, ":")
	if id, rest, _ := strings.Cut(name, "_"); len(id) == shortID && strings.Trim(id, "0123456789abcdef") == "" {
		name = rest // Compose has named it after the container that it replaces
	}
	if strings.HasSuffix(route.Container, "-") {
		name = strings.TrimRight(name, "0123456789")
	}
	hasPort := i.Target == route.Port
	if i.Target == 0 {
		hasPort = i.Service == route.Upstream
	}
	return name == route.Container && hasPort && i.Protocol == service.TCP
}

// addressOf returns the address that has a node's private ports.
func addressOf(n registry.Node) netip.Addr {
	if n.Address.Is4() {
		return n.Address
	}
	return n.SecondAddress
}

func nameOf(address netip.Addr) string {
	return strings.ReplaceAll(address.String(), ".", "-") + upstreamZone
}

// addHosts puts the targets of the responses into the container's /etc/hosts, where Caddy finds them without noded.
// The file is a bind mount, so it cannot be replaced.
func addHosts(file string, members []member) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	ofMembers := lists.Map(members, func(m member) netip.Addr { return addressOf(m.Node) })
	addresses, missing := append([]netip.Addr{nowhere().Addr()}, ofMembers...), ""
	for _, address := range addresses {
		if line := fmt.Sprintf("\n%s %s\n", address, nameOf(address)); address.Is4() && !bytes.Contains(text, []byte(line)) {
			missing += line
		}
	}
	if missing == "" {
		return nil
	}
	hosts, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = hosts.WriteString(missing)
	return errors.Join(err, hosts.Close())
}
