package pools

import (
	"maps"
	"math"
	"slices"
	"strings"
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
	// MaxLag is how long after a name has left DNS its node may report the failure.
	MaxLag = 30 * time.Second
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
	facts := c.Facts(nil)
	for _, p := range facts.Pools {
		if _, isMember := p.Members[n.Name]; isMember && p.IsQuorum { // whatever it has reported, the store may be using its vote by now
			p.Members[n.Name] = permit.Working
		}
	}
	r.Refusal = facts.Ask(r.Request.Disruption(n.Name))
	return r
}

// An Absence is a key for clock.Ages: a phase of a node between its permit and its return, a missing name, or a failure.
type Absence struct{ node, phase, of string }

// Outdated returns the records of the nodes that have changed for another reason than a request.
func (c Cluster) Outdated(ageOf func(Absence) time.Duration) map[string]permit.Record {
	kept, instances := map[string][]string{}, map[string]int{}
	for _, n := range c.Nodes {
		names := c.Services[n.Name]
		if missed := c.missed(n, ageOf); len(missed) > 0 {
			names = slices.Sorted(slices.Values(slices.Concat(names, missed)))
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

// missed returns the names that a node has lost because their instances are down, and not because they were removed.
func (c Cluster) missed(n registry.Entry, ageOf func(Absence) time.Duration) []string {
	r := c.Permits[n.Name]
	if len(r.Services) == 0 {
		return nil
	}
	var failures []finding.Finding
	newest := time.Duration(math.MaxInt64) // the age of the workload that has failed last
	if n.Status != nil {
		failures = lists.Filter(n.Status.Findings, func(f finding.Finding) bool { return f.Severity != finding.Warning })
	}
	for _, f := range failures {
		if f.Kind == finding.Workload {
			newest = min(newest, ageOf(Absence{n.Name, "failing", f.Topic()}))
		}
	}
	return lists.Filter(r.Services, func(name string) bool {
		if slices.Contains(c.Services[n.Name], name) {
			return false
		}
		isNamed := slices.ContainsFunc(failures, func(f finding.Finding) bool {
			return strings.Contains(f.Topic(), name) || f.Conceals(finding.Scope{Kind: finding.Check})
		})
		age := ageOf(Absence{n.Name, "lacking", name})
		return n.Status == nil || r.IsGranted() || len(n.Status.Drain.By) > 0 || isNamed || age < MaxLag || newest < age+MaxLag
	})
}

// LacksNames reports whether a node that is up lacks a name which is still counted.
func (c Cluster) LacksNames(n registry.Entry) bool {
	return n.Status != nil && slices.ContainsFunc(c.Permits[n.Name].Services, func(name string) bool { return !slices.Contains(c.Services[n.Name], name) })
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
		return ageOf(Absence{n.Name, "away", r.Request.ID}) < maxAbsence
	}
	mayBeOnTrial := r.Request.Purpose == permit.Update && n.Status.Update == "" // its updater has not reported yet
	isStarting := mayBeOnTrial || slices.Contains(n.Status.Drain.By, string(drainer.Update)) || IsStarting(n.Status, r.Services, c.Services[n.Name])
	return isStarting && ageOf(Absence{n.Name, "back", r.Request.ID}) < maxStart
}

// IsStarting reports whether a node that has rebooted has yet to report its replica and its services, or lacks a name that it had in DNS.
func IsStarting(status *registry.Status, namesBefore, names []string) bool {
	isPending := func(f finding.Finding) bool {
		isAboutServices := f.Kind == finding.Workload || f.Conceals(finding.Scope{Kind: finding.Workload})
		return f.Kind == finding.Replica || f.Severity == finding.Pending && isAboutServices
	}
	return has(status, isPending) || isUndecided(status, "") || slices.ContainsFunc(namesBefore, func(name string) bool { return !slices.Contains(names, name) })
}
