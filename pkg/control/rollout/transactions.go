package rollout

import "slices"

// A node takes a project.Transaction to its end by itself, however long the new version works on its data, and also after a power
// cut. Only that node knows whether the data has gone back, so the coordinator waits for its report, and reverts nothing afterwards.

// beginsTransaction reports whether Rollout.IsTransaction has to be set.
func (d decider) beginsTransaction(group string) bool {
	r := d.Rollouts[group]
	return r.Phase == Rolling && !r.IsTransaction && slices.ContainsFunc(d.Nodes, func(n Node) bool {
		return n.Progress != nil && slices.ContainsFunc(n.Progress.turns(), func(t Turn) bool {
			return t.IsTransaction && t.Moves[group].Revision == r.Target.Number
		})
	})
}
