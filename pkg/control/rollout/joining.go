package rollout

// A node that joins a group during a soak or a pause may wait for days. Meanwhile it gets the stable revision, which the
// other waiting nodes have. That turn is no part of the trial: it waits for no slot, and its failure halts nothing.

// isJoining reports whether a move gives the stable revision to a node that has nothing of a group on trial.
func (r Rollout) isJoining(group string, n Node, move Move) bool {
	stable := r.Stable.For(n.Labels)
	isToStable := move == Move{r.Stable.Number, stable} && !stable.IsZero()
	return r.Phase == Rolling && isToStable && n.Progress.Held[group].IsZero()
}

// joiningFailure returns why a node could not take the stable revision.
func (r Rollout) joiningFailure(group string, n Node) (Failure, bool) {
	if n.Progress == nil {
		return Failure{}, false
	}
	f := n.Progress.Failures[group]
	return f, r.isJoining(group, n, Move{f.Revision, f.Assignment})
}

// grantStable gives a node the stable revision of a group whose target it has to wait for.
func (d decider) grantStable(p *Progress, n Node, groups []string) bool {
	for _, name := range groups {
		r := d.Rollouts[name]
		move, target := Move{r.Stable.Number, r.Stable.For(n.Labels)}, r.Target.For(n.Labels)
		if !r.isJoining(name, n, move) || target.IsZero() || d.skips(name, n) {
			continue
		}
		f, hasFailed := r.joiningFailure(name, n)
		backsOff := hasFailed && n.Age < retryDelay(f.Count)
		if backsOff || d.admits(name, n, target) || !d.mayStartStable(name, n) || !d.isPermitted(name, n, move.Assignment) {
			continue
		}
		p.Turn = &Turn{Moves: map[string]Move{name: move}, Timeout: r.Stable.Timeout, Settle: r.Stable.Settle}
		return true
	}
	return false
}

// mayStartStable is false if a node would run an earlier migration, or a service whose one instance the target may have started elsewhere.
func (d decider) mayStartStable(group string, n Node) bool {
	stable := d.Rollouts[group].Stable
	assigned := stable.assignedTo(n.Labels)
	for i, s := range d.revision(stable).Services {
		isSingle := s.DataNode.Node != "" || s.Lock != ""
		if assigned.Has(i) && (s.Once || isSingle) {
			return false
		}
	}
	_, isBarred := d.known.Bars[n.Name][group]
	return !isBarred
}
