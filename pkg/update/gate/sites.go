package gate

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file requests the sites of the node's own containers, at their own addresses. So it needs neither the proxy, nor
// DNS, nor the store.

// capturePatience is short, because a shutdown may be waiting. A site that is slower does not count.
const capturePatience = 5 * time.Second

// A site is a domain with the containers that serve it on this node.
type site struct {
	project.Route
	containers []containerState
}

// sites leaves out those that are unchecked or stopped, and what it cannot read. noded reports the latter.
func (n Node) sites(containers []containerState) (all []site) {
	for _, l := range projectdir.Locals(n.root) {
		a, _ := l.Assignment()
		for _, assigned := range a.Services {
			s, _ := l.Definition(assigned.DefinitionID)
			own := slices.DeleteFunc(slices.Clone(containers), func(c containerState) bool {
				return c.replica().Group != l.Group || c.replica().Service != assigned.Name
			})
			for _, route := range s.Routes {
				if !route.IsUnchecked && !s.IsStopped() && len(own) > 0 {
					all = append(all, site{route, own})
				}
			}
		}
	}
	return all
}

// request returns the first answer of a container, or else the last status.
func (s site) request(ctx context.Context, patience time.Duration) (status project.Status) {
	for _, c := range s.containers {
		for _, address := range c.addresses {
			status = httpprobe.Check(ctx, netip.AddrPortFrom(address, s.Port), s.Route, patience).Status
			if status.IsAnswer() {
				return status
			}
		}
	}
	return status
}

// requestAll returns the status of each site. It requests them side by side, so that one that hangs takes no time from the others.
func requestAll(ctx context.Context, sites []site, patience time.Duration) []project.Status {
	statuses := make([]project.Status, len(sites))
	var requests sync.WaitGroup
	for i, one := range sites {
		requests.Go(func() { statuses[i] = one.request(ctx, patience) })
	}
	requests.Wait()
	return statuses
}

func (n Node) captureSites(ctx context.Context, s survey, containers []containerState) {
	sites := n.sites(containers)
	for i, status := range requestAll(ctx, sites, capturePatience) {
		one := sites[i]
		r := result{origin: newOrigin()}
		r.origin.add(n, project.AssignmentPath(one.containers[0].replica().Group))
		if !status.IsAnswer() {
			r.problem = status.String()
			// Draining may have put up a maintenance page, until the hooks after the gate.
			r.exempt = slices.ContainsFunc(one.containers, func(c containerState) bool { return c.status == container.StateRunning })
		}
		s[sitePrefix+one.Host] = r
	}
}

// surveySites requests the sites of the baseline. Every failure counts as an outage, because a site may need a database
// or an API anywhere. If that is still down before the next trial, the site is not in that trial's baseline.
func (n Node) surveySites(ctx context.Context, s survey, b Baseline, containers []containerState) {
	if len(b.worked(sitePrefix)) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	sites := slices.DeleteFunc(n.sites(containers), func(one site) bool { return !b.Works[sitePrefix+one.Host] })
	for i, status := range requestAll(ctx, sites, httpprobe.Patient) {
		if !status.IsAnswer() {
			s[sitePrefix+sites[i].Host] = result{problem: status.String(), outage: true}
		}
	}
}
