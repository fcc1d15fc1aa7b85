package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A node judges its own services in its turn. This file judges what that turn does to the services of other nodes.

// maxRecovery is how long a service may go on failing after the last turn, unless the group's timeout is shorter.
// One whose database has restarted needs its next health check to say that it works.
const maxRecovery = 2 * time.Minute

// ailments returns those that count against a revision on trial.
func (d decider) ailments(group string) (all []stage.Ailment) {
	if state := d.Rollouts[group]; state.Phase != Rolling || state.Target.stopsMoreThan(state.Stable) {
		return nil
	}
	for _, a := range d.known.Harm[group].Ailments {
		if slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Name == a.Node && d.plan(group).Suffers(d.node(group, n), a.Service) }) {
			all = append(all, a)
		}
	}
	return all
}

// stopsMoreThan reports whether a revision stops a service. The others may need that service, and a revert would start it again.
func (r Revision) stopsMoreThan(earlier Revision) bool {
	return slices.ContainsFunc(r.Stopped, func(name string) bool { return !slices.Contains(earlier.Stopped, name) })
}

// spreadsHarm reports whether a turn has to wait until the services work again. That of a node which suffers may be its cure.
func (d decider) spreadsHarm(group string, n Node, next project.Share) bool {
	ailments := d.ailments(group)
	suffers := slices.ContainsFunc(ailments, func(a stage.Ailment) bool { return a.Node == n.Name })
	return len(ailments) > 0 && !suffers && d.plan(group).OnlySpreads(d.node(group, n), next)
}

// harmed returns the failure of a service that has not recovered in time.
func (d decider) harmed(group string) (Failure, bool) {
	target, ailments := d.Rollouts[group].Target, d.ailments(group)
	if len(ailments) == 0 || d.known.Harm[group].Idle < min(target.Timeout, maxRecovery) {
		return Failure{}, false
	}
	a := ailments[0]
	reason := fmt.Sprintf("service %s worked before this revision, and now %s", a.Service, a.Problem)
	return Failure{Node: a.Node, Revision: target.Number, Digest: target.Digest, Reason: reason, Count: 1}, true
}
