package gate

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/httpprobe"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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
	for _, l := range project.Locals(n.root) {
		a, _ := l.Assignment()
		for _, assigned := range a.Services {
			s, _ := l.Part(assigned.Part)
			own := slices.DeleteFunc(slices.Clone(containers), func(c containerState) bool {
				return !c.startsWithGroup() || c.labels[project.GroupLabel] != l.Group || c.labels[condition.ServiceLabel] != assigned.Name
			})
			for _, route := range s.Routes() {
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

func (n Node) captureSites(ctx context.Context, s survey, containers []containerState) {
	for _, one := range n.sites(containers) {
		var r result
		if status := one.request(ctx, capturePatience); !status.IsAnswer() {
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
	for _, one := range n.sites(containers) {
		if !b.Works[sitePrefix+one.Host] {
			continue
		}
		if status := one.request(ctx, httpprobe.Patient); !status.IsAnswer() {
			s[sitePrefix+one.Host] = result{problem: status.String(), outage: true}
		}
	}
}
