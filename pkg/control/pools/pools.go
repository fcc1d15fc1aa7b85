// Package pools turns what the store says about a cluster into the facts of package permit: which nodes the quorum and the services
// depend on, and what is disrupting nodes now. The coordinator and the driver of upgrades share it, so they agree on every permit.
package pools

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// A Cluster is the state of the store at one moment.
type Cluster struct {
	Nodes    []registry.Entry // sorted by name
	Learners []string         // the replicas that do not vote
	Groups   map[string]rollout.Rollout
	Progress map[string]rollout.Progress // by node
	Permits  map[string]permit.Record    // by node
	Services map[string][]string         // by node, the sorted names that it has in DNS, and the locks that it holds or stands by for
}

// Facts takes, by node, further names in DNS that it is known to share with another. The map may be nil.
func (c Cluster) Facts(shared map[string][]string) permit.Facts {
	pools := slices.Concat([]permit.Pool{c.voters()}, c.names(shared), c.projects(), c.kubernetes())
	return permit.Facts{Pools: pools, UnderWay: c.underWay()}
}

func (c Cluster) underWay() (all []permit.Disruption) {
	for _, n := range c.Nodes {
		if r := c.Permits[n.Name]; r.IsGranted() {
			d := r.Request.Disruption(n.Name)
			d.IsEnding = isBack(r, n.Status)
			all = append(all, d)
		}
		if n.Status != nil && n.Status.Migration != "" {
			group, _, _ := strings.Cut(n.Status.Migration, "/")
			d := c.Groups[group].Disruption(group, n.Name, true)
			d.What = "the migration of " + n.Status.Migration
			all = append(all, d)
		}
		for _, p := range c.Progress[n.Name].ByTurn() {
			if p.Turn.IsTransaction && n.Status == nil { // its deadline is a day away, and it needs no other node
				continue
			}
			for _, group := range slices.Sorted(maps.Keys(p.Turn.Moves)) {
				all = append(all, c.Groups[group].Disruption(group, n.Name, p.Turn.Project != ""))
			}
		}
	}
	return all
}

func (c Cluster) voters() permit.Pool {
	pool := permit.Pool{IsQuorum: true, Members: map[string]permit.Health{}}
	for _, n := range c.Nodes {
		if !n.Replica || slices.Contains(c.Learners, n.Name) {
			continue
		}
		pool.Members[n.Name] = permit.Broken
		if n.Status != nil && !has(n.Status, func(f finding.Finding) bool { return f.Kind == finding.Replica }) {
			pool.Members[n.Name] = permit.Working
		}
	}
	return pool
}

// names returns a pool for each name in DNS.
func (c Cluster) names(shared map[string][]string) (all []permit.Pool) {
	members := map[string]map[string]permit.Health{}
	for _, n := range c.Nodes {
		for _, name := range slices.Concat(c.Services[n.Name], c.Permits[n.Name].Services, shared[n.Name]) {
			if members[name] == nil {
				members[name] = map[string]permit.Health{}
			}
			switch {
			case n.Status != nil && slices.Contains(c.Services[n.Name], name):
				members[name][n.Name] = permit.Working
			case n.Status != nil && healthOf(n.Status) == permit.Drained && !slices.Contains(c.Permits[n.Name].Down, name):
				members[name][n.Name] = permit.Drained
			default:
				members[name][n.Name] = permit.Broken
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		all = append(all, permit.Pool{Name: name, Members: members[name]})
	}
	return all
}

// projects returns a pool for each Compose service that should keep running. Each node counts with the revision that it has.
func (c Cluster) projects() (all []permit.Pool) {
	for _, group := range slices.Sorted(maps.Keys(c.Groups)) {
		r, members := c.Groups[group], map[string]map[string]permit.Health{}
		if len(r.Stable.Services)+len(r.Target.Services) == 0 {
			continue
		}
		for _, n := range c.Nodes {
			for _, service := range c.servicesOn(n, group) {
				if members[service] == nil {
					members[service] = map[string]permit.Health{}
				}
				members[service][n.Name] = serviceHealth(n.Status, group, service)
			}
		}
		for _, service := range slices.Sorted(maps.Keys(members)) {
			all = append(all, permit.Pool{Name: group + "/" + service, Project: group, Members: members[service]})
		}
	}
	return all
}

func (c Cluster) servicesOn(n registry.Entry, group string) (names []string) {
	r := c.Groups[group]
	p, hasReported := c.Progress[n.Name]
	revision := r.Goal()
	switch held := p.Held[group]; {
	case !hasReported:
	case held.IsZero():
		return nil
	case held.IsOf(revision.Digest):
	case held.IsOf(r.Stable.Digest):
		revision = r.Stable
	case held.IsOf(r.Target.Digest):
		revision = r.Target
	}
	labels := n.Facts()
	for _, s := range revision.Services {
		mayEnd := s.Once || slices.Contains(revision.Stopped, s.Name) || slices.Contains(revision.Jobs, s.Name)
		if !mayEnd && revision.Selector.Matches(labels) && s.Matches(labels) {
			names = append(names, s.Name)
		}
	}
	return names
}

// kubernetes returns the nodes with an API server, and all that run pods.
func (c Cluster) kubernetes() []permit.Pool {
	servers := permit.Pool{Name: "Kubernetes' API server", Project: permit.KubernetesProject, Members: map[string]permit.Health{}}
	kubelets := permit.Pool{Name: "the kubelet", Project: permit.KubernetesProject, Members: map[string]permit.Health{}}
	for _, n := range c.Nodes {
		role, health := n.Granted["kubernetes"], permit.Broken
		if n.Status != nil {
			health = healthOf(n.Status)
		}
		if role == "control-plane" {
			servers.Members[n.Name] = health
		}
		if role == "control-plane" || role == "worker" {
			kubelets.Members[n.Name] = health
		}
	}
	return []permit.Pool{servers, kubelets}
}

func has(status *registry.Status, matches func(finding.Finding) bool) bool {
	return slices.ContainsFunc(status.Findings, matches)
}

// healthOf returns that of a service which has no problem of its own. An operator's drain lasts, so it leaves nothing to spare.
func healthOf(status *registry.Status) permit.Health {
	switch {
	case slices.Contains(status.Drain.By, registry.ByOperator):
		return permit.Broken
	case len(status.Drain.By) > 0:
		return permit.Drained
	}
	return permit.Working
}

func serviceHealth(status *registry.Status, group, service string) permit.Health {
	isAbout := func(f finding.Finding) bool {
		return f.Kind == finding.Workload && f.Application == group && f.Service == service && f.Severity != finding.Warning
	}
	hides := func(f finding.Finding) bool {
		return f.Conceals(finding.Scope{Kind: finding.Workload, Application: group})
	}
	isOfGroup := func(f finding.Finding) bool { return f.Kind == finding.Workload && f.Application == group }
	switch {
	case status == nil, has(status, isAbout), has(status, func(f finding.Finding) bool { return hides(f) && f.Severity != finding.Pending }):
		return permit.Broken
	case has(status, hides), isUndecided(status, group) && !has(status, isOfGroup): // another service that fails explains that
		return min(healthOf(status), permit.Drained)
	}
	return healthOf(status)
}

// isUndecided reports whether a container of an application is not known to work yet. The group "" stands for any.
func isUndecided(status *registry.Status, group string) bool {
	return has(status, func(f finding.Finding) bool {
		isListed := f.Kind == finding.Unknown && f.Application != "" && (group == "" || f.Application == group)
		isCut := f.Kind == finding.Further && f.Conceals(finding.Scope{Kind: finding.Unknown, Application: group})
		return f.Severity == finding.Pending && (isListed || isCut)
	})
}

// isBack reports whether a node has rebooted since it has got its permit, and will not fall back.
func isBack(r permit.Record, status *registry.Status) bool {
	if status == nil || status.BootID == r.BootID {
		return false
	}
	state, _, _ := strings.Cut(status.Update, ":")
	return state != string(control.Trial) && state != string(control.Rebooting)
}
