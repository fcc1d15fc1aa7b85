package rollout

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Step is one write: of a group's Rollout, or else of a node's Progress.
type Step struct {
	Group    string
	Rollout  Rollout
	Node     string
	Progress Progress // a new turn has no ID yet
}

// NextKnowing returns what the coordinator has to write, if anything. If bars is not nil, the step is to store them for Step.Node.
func (s State) NextKnowing(known stage.Known) (step Step, bars project.Bars, due bool) {
	d := decider{State: s, known: known, plans: map[string]stage.Plan{}, sizes: map[string]int{}, counted: map[string][]stage.Ailment{}, waits: map[string]Wait{}}
	var groups []string
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		if len(s.Groups[name].Revisions) == 0 {
			continue
		}
		if next, changed := d.advance(name); changed {
			return Step{Group: name, Rollout: next}, nil, true
		}
		groups = append(groups, name)
	}
	isSameBar := func(a, b project.Bar) bool { return slices.Equal(a.Held, b.Held) && slices.Equal(a.Stop, b.Stop) }
	for _, n := range s.Nodes { // BEFORE any turn starts a successor
		if bars := d.bars(n, groups); !maps.EqualFunc(bars, known.Bars[n.Name], isSameBar) {
			return Step{Node: n.Name}, bars, true
		}
	}
	step, due = d.nextTurn(slices.Clone(groups))
	if !due {
		step, due = d.showWaits(groups)
	}
	return step, nil, due
}

// nextTurn returns a write of a node's Progress.
func (s decider) nextTurn(groups []string) (Step, bool) {
	busy := map[string][]registry.Labels{}
	for _, n := range s.Nodes {
		if n.Progress == nil {
			continue
		}
		for _, p := range n.Progress.ByTurn() {
			if next, changed := s.supervise(n, p); changed {
				return Step{Node: n.Name, Progress: next}, true
			}
			for group, move := range p.Turn.Moves {
				if s.needsSlot(group, n, move.Assignment) {
					busy[group] = append(busy[group], n.Labels)
				}
			}
		}
	}
	groups = slices.DeleteFunc(groups, s.awaitsMigration)
	groups = slices.DeleteFunc(groups, s.needsLaterRelease)
	var last Step // for a node that should go after the others
	for _, n := range s.Nodes {
		if !n.Online || n.Progress == nil {
			continue
		}
		next, open := *n.Progress, s.openTo(n, groups)
		granted := s.grantStop(&next, n, open, busy) || s.grant(&next, n, open, busy) || s.grantStable(&next, n, open)
		if !granted {
			continue
		}
		next.Turn.Project, next.Beside = s.projectOf(*next.Turn, n), n.Progress.turns()
		isNeeded := !next.Turn.Restore && slices.ContainsFunc(slices.Collect(maps.Keys(next.Turn.Moves)), func(group string) bool { return s.isNeeded(group, n) })
		if !isNeeded {
			return Step{Node: n.Name, Progress: next}, true
		}
		if last.Node == "" {
			last = Step{Node: n.Name, Progress: next}
		}
	}
	return last, last.Node != ""
}

// needsLaterRelease reports whether a group's target has a setting that this coordinator can neither obey nor ignore.
func (s State) needsLaterRelease(group string) bool {
	return codec.CheckNeeds(s.Rollouts[group].Target.Unknown) != nil
}

// advance moves a group to its next phase.
func (s decider) advance(name string) (Rollout, bool) {
	group, r := s.Groups[name], s.Rollouts[name]
	if !r.Target.Is(group.Latest()) {
		next := r.begin(group)
		next.Outdated = s.outdated(name)
		return next, true
	}
	if amended, changed := r.withOptions(group.Latest()); changed {
		return amended, true
	}
	if repaired, changed := r.repaired(group); changed {
		return repaired, true
	}
	isUnderWay := r.Phase == Rolling || r.Phase == Reverting
	if !isUnderWay || s.needsLaterRelease(name) {
		return r, false
	}
	if s.beginsTransaction(name) {
		r.IsTransaction = true
		return r, true
	}
	canRevert := r.Phase == Rolling && r.History.Written != r.Target.Number
	if canRevert && len(r.Stable.Services) > 0 && s.plan(name).Wrote(s.pausedBefore(name)...) {
		r.History.Written = r.Target.Number
		return r, true
	}
	if f, failed := s.stranded(name); failed && r.Phase == Rolling {
		return s.halt(name, f), true
	}
	if f, failed := s.harmed(name); failed {
		return s.halt(name, f), true
	}
	status := s.Status(name)
	if f, failed := s.fatalFailure(name, status); failed {
		return s.halt(name, f), true
	}
	if f, failed := s.partnerFailure(name); failed {
		return s.halt(name, f), true
	}
	if ailing := s.ailing(name); !maps.Equal(ailing, r.Ailing) {
		r.Ailing, r.Batch.Soaked, r.Batch.Closes = ailing, 0, false
		return r, true
	}
	if s.isOnPause(name) {
		return r, false
	}
	if batch, changed := s.nextBatch(name); changed {
		r.Batch = batch
		return r, true
	}
	// A document that no node has tried must not become what later failures are reverted to.
	tried := r.Target.Digest == "" || r.Target.Digest == r.Stable.Digest ||
		slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Progress != nil && n.Progress.Held[name].Document == r.Target.Digest })
	switch {
	case status.Busy(), r.Batch.IsCanary, len(s.ailments(name)) > 0:
		return r, false
	case r.Phase == Reverting:
		r.Phase = Reverted
	case tried && !s.awaitsPartners(name):
		r.Phase, r.Stable, r.History.Written = Done, r.Target, 0
		r.Batch, r.Ailing = Batch{}, nil
	default:
		return r, false
	}
	return r, true
}

// begin returns the rollout of a group's latest revision.
func (r Rollout) begin(group Group) Rollout {
	next := Rollout{Target: group.Latest(), Phase: Rolling, History: History{Earlier: map[int]Phase{}}} // Unknown is about the last target, and ends with it
	if next.Target.continues(r) {
		next.Batch = r.Batch
	}
	for _, earlier := range group.Revisions[:len(group.Revisions)-1] {
		phase := r.History.Earlier[earlier.Number]
		switch {
		case earlier.Is(r.Target) && r.goesBack():
			phase = Reverted
		case earlier.Is(r.Target) && r.Phase == Done:
			phase = Done
		case earlier.Number == r.History.Written, earlier.Is(r.Target) && r.Phase == Paused:
			phase = Paused
		case phase == "":
			phase = Superseded
		}
		next.History.Earlier[earlier.Number] = phase
		if earlier.Is(r.Stable) {
			next.Stable = earlier
		}
	}
	return next
}

// failure returns the node's failure to reach the group's present goal.
func (n Node) failure(group string, r Rollout) (Failure, bool) {
	if n.Progress == nil {
		return Failure{}, false
	}
	f, failed := n.Progress.Failures[group]
	f.Node = n.Name
	wasAlone := n.Progress.Shared[group] != f.Revision
	return f, failed && wasAlone && f.Revision == r.Target.Number && f.Assignment.LeadsTo(r.Goal().For(n.Labels))
}

// supervise ends a turn that takes too long, and cancels one that has lost its purpose.
func (s decider) supervise(n Node, p Progress) (Progress, bool) {
	turn := *p.Turn
	if turn.Cancelled { // the node may be lost
		turn.IsTransaction = false
	}
	if max(n.Age, s.known.TurnAges[turn.ID]) > turn.Deadline() {
		return p.End(n.Name, p.Held, fmt.Sprintf("the node did not report within %v", turn.Deadline()), errcode.Cause{}), true
	}
	for group := range turn.Moves {
		if s.isOutdated(group, n) && !turn.Cancelled {
			turn.Cancelled, p.Turn = true, &turn
			return p, true
		}
	}
	return p, false
}

// isOutdated reports whether a node has a turn in a group that no longer leads to the goal.
func (s State) isOutdated(group string, n Node) bool {
	if n.Progress == nil {
		return false
	}
	move, inTurn := n.Progress.moveOf(group)
	_, exists := s.Groups[group]
	r := s.Rollouts[group]
	hasPurpose := move.Assignment.LeadsTo(r.Goal().For(n.Labels)) || r.isJoining(group, n, move)
	return inTurn && (!exists || !hasPurpose)
}

// retryDelay is the pause after failures that did not halt a rollout, because it was over.
func retryDelay(failures int) time.Duration {
	return min(time.Minute<<min(max(failures-1, 0), 6), time.Hour)
}

// grantStop gives a node a turn that only stops what a group's goal displaces. Outside a rollout
// a successor may be running already, so that turn waits for no slot and is never reverted.
func (s decider) grantStop(p *Progress, n Node, groups []string, busy map[string][]registry.Labels) bool {
	for _, name := range groups {
		ref, needed, due := s.prepare(name, n)
		if !needed || !due {
			continue
		}
		r, next := s.Rollouts[name], ref
		if r.Goal().For(n.Labels).IsZero() {
			next = project.AssignmentRef{}
		}
		f, failed := n.failure(name, r)
		_, barred := s.known.Bars[n.Name][name]
		switch {
		case failed && f.Assignment == next && n.Age < retryDelay(f.Count):
		case (r.Phase == Paused || s.isOnPause(name)) && !barred: // no successor has started
		case r.Phase == Rolling && !barred && s.mustWait(name, n, busy[name]):
		case !s.isPermitted(name, n, next):
		default:
			// It has no settle time, because the other services may suffer until the successor runs.
			p.Turn = &Turn{Moves: map[string]Move{name: {r.Target.Number, next}}, Timeout: r.Limits().Timeout, Restore: r.Phase != Rolling || barred}
			return true
		}
	}
	return false
}

// grant gives a node a turn if it needs one and its groups have a free slot.
//
// Operators cannot make Target and Stable revisions conflict across groups, but an outdated
// document may conflict with them. So a node first replaces all its outdated documents in
// one turn, and then takes its other configs, with their partners or in a shared turn. A Compose project has files of its own, and
// shares no turn: the failure of another group would count as its own.
func (s decider) grant(p *Progress, n Node, groups []string, busy map[string][]registry.Labels) bool {
	var outdated, behind []string
	stages := map[string]project.AssignmentRef{}
	for _, name := range groups {
		r, held := s.Rollouts[name], p.Held[name]
		f, failed := n.failure(name, r)
		backsOff := failed && n.Age < retryDelay(f.Count)
		if held == r.Goal().For(n.Labels) || backsOff || s.skips(name, n) {
			continue
		}
		next, due := s.stage(name, n)
		stages[name] = next
		isProject := len(r.Goal().Services) > 0 || s.sharesNode(name, n)
		switch {
		case !due, !s.admits(name, n, next):
		case !held.IsZero() && held != r.Stable.For(n.Labels) && !isProject:
			outdated = append(outdated, name)
		default:
			behind = append(behind, name)
		}
	}
	full := func(name string) bool {
		lacksSlot := s.mustWait(name, n, busy[name]) && s.needsSlot(name, n, stages[name])
		return lacksSlot || !s.isPermitted(name, n, stages[name])
	}
	chosen := outdated
	if len(outdated) == 0 {
		chosen = s.nextInLine(n, behind, full)
	}
	isShared := len(outdated) == 0 && len(chosen) > 1
	chosen = s.withPartners(chosen, n)
	for _, name := range chosen {
		stages[name], _ = s.stage(name, n)
	}
	if len(chosen) == 0 || slices.ContainsFunc(chosen, full) {
		return false
	}
	p.Turn = &Turn{Moves: map[string]Move{}, Restore: true}
	for _, name := range chosen {
		r := s.Rollouts[name]
		p.Turn.Moves[name] = Move{r.Target.Number, stages[name]}
		p.Turn.Timeout, p.Turn.Settle = max(p.Turn.Timeout, r.timeout()), max(p.Turn.Settle, r.Limits().Settle)
		hasChange := !p.Held[name].IsZero() || r.Phase == Reverting
		cameFromTarget := p.Held[name].LeadsTo(r.Target.For(n.Labels)) || s.isAheadOfStable(name, n) || p.Held[name].OnlyStops()
		p.Turn.Restore = p.Turn.Restore && r.goesBack() && cameFromTarget && hasChange
	}
	p.noteSharing(isShared)
	return true
}

// timeout is that of a turn. A revert does not get the Patience of either revision.
func (r Rollout) timeout() time.Duration {
	if r.Phase == Rolling {
		return r.Target.Allowance()
	}
	return r.Limits().Timeout
}

// Limits returns the revision whose Strategy, Timeout and Settle are in force.
func (r Rollout) Limits() Revision {
	if goal := r.Goal(); goal.Number != 0 {
		return goal
	}
	return r.Target
}
