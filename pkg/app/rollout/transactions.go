package rollout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A node takes a project.Transaction to its end by itself, however long the new version works on its data, and also after a power
// cut. Only that node knows whether the data has gone back, so the coordinator waits for its report, and reverts nothing afterwards.

// Prolonged returns the turn as its node stores it before a transaction. The coordinators of all releases heed the timeout.
func (t Turn) Prolonged() Turn {
	t.Timeout = t.AsGranted().Timeout + project.LongestTransaction
	return t
}

// IsProlonged reports whether the turn is a transaction. No revision can have such a timeout.
func (t Turn) IsProlonged() bool { return t.Timeout > project.LongestTransaction }

// AsGranted undoes Prolonged.
func (t Turn) AsGranted() Turn {
	if t.IsProlonged() {
		t.Timeout -= project.LongestTransaction
	}
	return t
}

// beginsTransaction reports whether Rollout.IsTransaction has to be set.
func (d decider) beginsTransaction(group string) bool {
	r := d.Rollouts[group]
	return r.Phase == Rolling && !r.IsTransaction && slices.ContainsFunc(d.Nodes, func(n Node) bool {
		return n.Progress != nil && slices.ContainsFunc(n.Progress.turns(), func(t Turn) bool {
			return t.IsProlonged() && t.Moves[group].Revision == r.Target.Number
		})
	})
}
