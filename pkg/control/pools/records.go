package pools

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// This file decides what the coordinator stores about each node.

const (
	// maxAbsence is how long a node that is down or on trial keeps its permit. After that it is only a node that is down, and holds up no rollout.
	maxAbsence = 15 * time.Minute
	// maxStart is how long a node that is back keeps it while its services start.
	maxStart = 2 * time.Minute
)

// IsAsking reports whether a node's request has no response yet.
func (c Cluster) IsAsking(n registry.Entry) bool {
	return n.Status != nil && n.Status.Permit.ID != "" && n.Status.Permit != c.Permits[n.Name].Request
}

// Respond returns the record of a node that is asking. The permit that it has had until now does not count against it.
func (c Cluster) Respond(n registry.Entry) permit.Record {
	r := c.Permits[n.Name]
	if len(n.Status.Drain.By) == 0 {
		r.Down = lists.Filter(r.Services, func(name string) bool { return !slices.Contains(c.Services[n.Name], name) })
	}
	r.Request, r.BootID, r.Refusal = n.Status.Permit, n.Status.BootID, nil
	c.Permits = maps.Clone(c.Permits)
	c.Permits[n.Name] = permit.Record{Services: r.Services, Down: r.Down}
	r.Refusal = c.Facts(nil).Ask(r.Request.Disruption(n.Name))
	return r
}

// An Absence is a phase of a node between its permit and its return. It is a key for clock.Ages.
type Absence struct {
	node, request string
	isBack        bool
}

// Outdated returns the records of the nodes that have changed for another reason than a request.
func (c Cluster) Outdated(ageOf func(Absence) time.Duration) map[string]permit.Record {
	kept, instances := map[string][]string{}, map[string]int{}
	for _, n := range c.Nodes {
		names := c.Services[n.Name]
		if r := c.Permits[n.Name]; len(r.Services) > 0 && (r.IsGranted() || mayLackInstances(n.Status)) {
			names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, r.Services))))
		}
		kept[n.Name] = names
		for _, name := range names {
			instances[name]++
		}
	}
	outdated := map[string]permit.Record{}
	for _, n := range c.Nodes {
		before := c.Permits[n.Name]
		next := before
		if before.Request.ID != "" && !c.keepsRequest(n, ageOf) {
			next = permit.Record{}
		}
		next.Services = slices.DeleteFunc(slices.Clone(kept[n.Name]), func(name string) bool { return instances[name] < 2 })
		if next.Request != before.Request || !slices.Equal(next.Services, before.Services) {
			outdated[n.Name] = next
		}
	}
	return outdated
}

// mayLackInstances is false for a node that has taken a name out of DNS for no other reason than that its service has gone.
func mayLackInstances(status *registry.Status) bool {
	return status == nil || len(status.Drain.By) > 0 || has(status, func(f finding.Finding) bool {
		isAboutServices := f.Kind == finding.Workload || f.Kind == finding.Check || f.Conceals(finding.Scope{Kind: finding.Check})
		return isAboutServices && f.Severity != finding.Warning
	})
}

func (c Cluster) keepsRequest(n registry.Entry, ageOf func(Absence) time.Duration) bool {
	r := c.Permits[n.Name]
	switch {
	case n.Status != nil && n.Status.Permit.ID != "": // it still has it, or asks again
		return true
	case !r.IsGranted():
		return false
	case n.Status != nil && n.Status.BootID == r.BootID && !slices.Contains(n.Status.Drain.By, string(drainer.Shutdown)): // it has given it back
		return false
	case !isBack(r, n.Status):
		return ageOf(Absence{n.Name, r.Request.ID, false}) < maxAbsence
	}
	mayBeOnTrial := r.Request.Purpose == permit.Update && n.Status.Update == "" // its updater has not reported yet
	isStarting := mayBeOnTrial || slices.Contains(n.Status.Drain.By, string(drainer.Update)) || IsStarting(n.Status, r.Services, c.Services[n.Name])
	return isStarting && ageOf(Absence{n.Name, r.Request.ID, true}) < maxStart
}

// IsStarting reports whether a node that has rebooted has yet to report its replica and its services, or lacks a name that it had in DNS.
func IsStarting(status *registry.Status, namesBefore, names []string) bool {
	isPending := func(f finding.Finding) bool {
		isAboutServices := f.Kind == finding.Workload || f.Conceals(finding.Scope{Kind: finding.Workload})
		return f.Kind == finding.Replica || f.Severity == finding.Pending && isAboutServices
	}
	return has(status, isPending) || slices.ContainsFunc(namesBefore, func(name string) bool { return !slices.Contains(names, name) })
}
