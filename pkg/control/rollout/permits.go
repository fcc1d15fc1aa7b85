package rollout

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what a turn disrupts. A config may stop anything on its node, and a Compose project only its own services.

// A Wait is a turn that has not got its permit.
type Wait struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`         // see permit.Refusal
	IsLong bool   `json:"long,omitempty"` // see permit.LongWait
}

// Disruption returns what a turn of a group does on a node.
func (r Rollout) Disruption(group, node string, isProject bool) permit.Disruption {
	d := permit.Disruption{Node: node, What: fmt.Sprintf("the rollout of %s on %s", group, node), IsTrial: true}
	if !isProject {
		return d
	}
	d.Project = group
	for _, s := range r.Goal().Services {
		if s.DataNode.Node != "" {
			d.DataNodes = append(d.DataNodes, s.DataNode.Node)
		}
	}
	return d
}

func (d decider) ask(disruption permit.Disruption) *permit.Refusal {
	if d.known.Permit == nil {
		return nil
	}
	return d.known.Permit().Ask(disruption)
}

// isPermitted asks for the permit of a turn that is due, and notes a refusal.
func (d decider) isPermitted(group string, n Node, next project.AssignmentRef) bool {
	r := d.Rollouts[group]
	turn := r.Disruption(group, n.Name, d.sharesNode(group, n))
	_, isMove := d.known.Handoffs[group] // whose services are down already
	held := n.Progress.Held[group]
	reverts := r.goesBack() && (held.IsOf(r.Target.Digest) || d.isAheadOfStable(group, n)) // another node only catches up
	repairs := reverts || r.Target.Digest == r.Stable.Digest && r.Phase == Rolling || held.IsDrifted
	turn.IsRepair = repairs || isMove || next.OnlyStops() || !d.needsSlot(group, n, next)
	if next.OnlyStops() {
		turn.DataNodes = nil
	}
	refusal := d.ask(turn)
	if _, isNoted := d.waits[group]; refusal != nil && !isNoted {
		d.waits[group] = Wait{Node: n.Name, Reason: refusal.Reason}
	}
	return refusal == nil
}

// isNeeded reports whether a node's turn would take what no other node has working, because those are broken or down.
func (d decider) isNeeded(group string, n Node) bool {
	turn := d.Rollouts[group].Disruption(group, n.Name, d.sharesNode(group, n))
	turn.IsTrial = false
	refusal := d.ask(turn)
	return refusal != nil && !refusal.Passes
}

// showWaits returns the write of a rollout whose Wait is out of date.
func (d decider) showWaits(groups []string) (Step, bool) {
	for _, group := range groups {
		r, wait := d.Rollouts[group], d.waits[group]
		goesOn := wait.Node != "" && wait.Node == r.Wait.Node
		wait.IsLong = goesOn && (r.Wait.IsLong || d.known.RolloutAges[group] >= permit.LongWait)
		if wait != r.Wait {
			r.Wait = wait
			return Step{Group: group, Rollout: r}, true
		}
	}
	return Step{}, false
}
