package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A node judges itself in its turn. This file judges what stops working afterwards, and what a turn does to the services of other nodes.

const (
	// maxRecovery is how long a service may go on failing after the last turn, unless the group's timeout is shorter.
	// One whose database has restarted needs its next health check to say that it works.
	maxRecovery = 2 * time.Minute
	// maxLag is how long a node may report any other problem. It looks every ten seconds, so a younger problem may be over already.
	maxLag = 20 * time.Second
)

// attributed returns the ailments that a revision on trial may have caused.
func (d decider) attributed(group string) (all []stage.Ailment) {
	r := d.Rollouts[group]
	if r.Phase != Rolling || r.IsTransaction || r.Target.stopsMoreThan(r.Stable) {
		return nil
	}
	// The only node of a new application has just judged all that there is.
	if len(r.Target.Services) > 0 && len(r.Stable.Services) == 0 && d.size(group) == 1 && r.Target.Strategy.Soak == 0 {
		return nil
	}
	var down []stage.Ailment
	for _, a := range d.known.Harm[group].Ailments {
		at := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Name == a.Node })
		if at < 0 || r.holdsBack(a.Node) {
			continue
		}
		switch n := d.Nodes[at]; {
		case a.Service != "":
			if d.plan(group).Suffers(d.node(group, n), a.Service) {
				all = append(all, a)
			}
		case !n.hasChanged(group, r):
		case n.Online:
			all = append(all, a)
		default:
			down = append(down, a)
		}
	}
	// One node may be down for any reason, and rollouts do not wait for such a node. Several are a pattern.
	isSuspect := len(down) > 1 || len(down) == 1 && r.Batch.HasCanary(down[0].Node)
	if isSuspect {
		all = append(all, down...)
	}
	return all
}

// ailments returns those that hold up a revision on trial: none, if its budget covers them.
func (d decider) ailments(group string) []stage.Ailment {
	if all, isKnown := d.counted[group]; isKnown {
		return all
	}
	all := d.attributed(group)
	if len(all) > 0 && d.tolerates(group, d.troubled(group, all)) {
		all = nil
	}
	d.counted[group] = all
	return all
}

// troubled returns the nodes that have one of some ailments, or whose turns have failed.
func (d decider) troubled(group string, ailments []stage.Ailment) []string {
	names := nodesOf(d.failures(group, false))
	for _, a := range ailments {
		names = append(names, a.Node)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ailing returns the value of Rollout.Ailing. A node keeps its first text, so a problem whose details change causes no writes.
func (d decider) ailing(group string) map[string]string {
	texts := map[string]string{}
	for _, a := range d.attributed(group) {
		texts[a.Node] = cmp.Or(d.Rollouts[group].Ailing[a.Node], texts[a.Node], describeAilment(a))
	}
	return texts
}

func describeAilment(a stage.Ailment) string {
	if a.Service != "" {
		return fmt.Sprintf("service %s worked before this revision, and now %.*s", a.Service, maxReason, a.Problem)
	}
	return fmt.Sprintf("after it had applied the revision: %.*s", maxReason, a.Problem)
}

// stopsMoreThan reports whether a revision stops a service. The others may need that service, and a revert would start it again.
func (r Revision) stopsMoreThan(earlier Revision) bool {
	return slices.ContainsFunc(r.Stopped, func(name string) bool { return !slices.Contains(earlier.Stopped, name) })
}

// spreadsHarm reports whether a turn has to wait until the services work again. That of a node which suffers may be its cure.
func (d decider) spreadsHarm(group string, n Node, next project.AssignmentRef) bool {
	ailments := d.ailments(group)
	suffers := slices.ContainsFunc(ailments, func(a stage.Ailment) bool { return a.Node == n.Name })
	return len(ailments) > 0 && !suffers && d.plan(group).OnlySpreads(d.node(group, n), next)
}

// harmed returns the failure of a node or a service that has not recovered in time.
func (d decider) harmed(group string) (Failure, bool) {
	target, ailments := d.Rollouts[group].Target, d.ailments(group)
	lasting := slices.DeleteFunc(slices.Clone(ailments), func(a stage.Ailment) bool {
		switch {
		case a.Service != "":
			return d.known.Harm[group].Idle < min(target.Timeout, maxRecovery)
		case a.IsDown: // it may be rebooting
			return a.Age < max(target.Timeout, maxLag)
		}
		return a.Age < maxLag
	})
	troubled := d.troubled(group, lasting)
	if len(lasting) == 0 || d.tolerates(group, troubled) {
		return Failure{}, false
	}
	reason := describeAilment(lasting[0]) + d.pace(group).describeBudget(troubled)
	return Failure{Node: lasting[0].Node, Revision: target.Number, Assignment: project.AssignmentRef{Document: target.Digest}, Reason: reason, Count: 1}, true
}
