package succession

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file judges the DNS records of the proxy's domains.

// Records are what resolvers and name servers say of a domain at one moment.
type Records struct {
	Domain    string
	Addresses []netip.Addr
	TTL       time.Duration // the longest
}

// A Look is the judgement of all domains at one moment.
type Look struct {
	// Pending are the records that lead to the old node.
	Pending []Records
	// Doubts has a sentence for each domain of which the cluster cannot tell where it leads.
	Doubts []string
	TTL    time.Duration // the longest
}

// LastingProxies names the nodes that run the proxy, and that no step takes it from. An earlier command may have had another new node.
func (p Plan) LastingProxies(f Facts) []string {
	if p.Has(MoveProxy) {
		return nil
	}
	return lists.FlatMap(f.Group(project.ProxyGroup).Services, func(s Service) []string { return s.Nodes })
}

// Judge takes the addresses of the old node, and of the nodes that are going to run the proxy.
func Judge(all []Records, old, proxies []netip.Addr) (l Look) {
	for _, r := range all {
		l.TTL = max(l.TTL, r.TTL)
		isOld := func(a netip.Addr) bool { return slices.Contains(old, a) }
		strange := slices.IndexFunc(r.Addresses, func(a netip.Addr) bool { return !isOld(a) && !slices.Contains(proxies, a) })
		switch {
		case slices.ContainsFunc(r.Addresses, isOld):
			l.Pending = append(l.Pending, r)
		case len(r.Addresses) == 0:
			l.Doubts = append(l.Doubts, r.Domain+" has no DNS record that this host can see")
		case strange >= 0:
			l.Doubts = append(l.Doubts, fmt.Sprintf("%s leads to %s, which is no proxy's address; a CDN, a load balancer or a NAT may forward it to either node", r.Domain, r.Addresses[strange]))
		}
	}
	return l
}

// After returns the state after a look. A record may have changed just before it, so the TTL of the look before counts too.
func (w Wait) After(l Look, now time.Time) Wait {
	hasArrived := len(l.Pending) == 0 && len(l.Doubts) == 0
	if hasArrived && w.HasArrived {
		return w
	}
	next := Wait{TTL: l.TTL, Until: now.Add(max(w.TTL, l.TTL)), HasArrived: hasArrived}
	if w.Until.After(next.Until) {
		next.Until = w.Until
	}
	return next
}

// IsOver reports whether no cache leads to the old node any more.
func (w Wait) IsOver(now time.Time) bool { return w.HasArrived && !now.Before(w.Until) }
