package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Standing is where a node is with respect to a group's goal.
type Standing string

// The standings.
const (
	Current  Standing = "current"
	Waiting  Standing = "waiting" // for a turn
	Applying Standing = "applying"
	Failed   Standing = "failed"
	Offline  Standing = "offline" // it catches up when it returns
	HeldBack Standing = "held"    // by an operator
)

// A Member is a node that has a group's config, or should have it.
type Member struct {
	Node     string   `json:"node"`
	Standing Standing `json:"state"`
	Selected bool     `json:"selected"`         // false while it leaves the group
	Revision int      `json:"revision"`         // that it has; 0 for none, -1 for an unknown one
	Reason   string   `json:"reason,omitempty"` // of a failure, in its turn or afterwards
	Down     bool     `json:"down,omitempty"`   // whatever its Standing
	// Kept says which services run the image of a failed revision.
	Kept string `json:"kept,omitempty"`
}

// Status is a rollout with its nodes.
type Status struct {
	Name string `json:"name"`
	Rollout
	Members []Member `json:"nodes"`
	// Problem says why the group runs nowhere, or why it should not run. A halt is no such problem.
	Problem string `json:"problem,omitempty"`
	// OnPause says that an operator has stopped a Rolling revision. The phase Paused follows a failure instead.
	OnPause bool `json:"onPause,omitempty"`
	// HasPause says that an operator's pause lasts, and so stops the next revision if it does not stop Target.
	HasPause bool `json:"hasPause,omitempty"`
	// PausedPartner is a group of the same change whose pause keeps this rollout from ending.
	PausedPartner string `json:"pausedPartner,omitempty"`
	// Budget is how many nodes may fail.
	Budget int `json:"budget,omitempty"`
}

// Status describes a group. It does not need State.Groups, which readers may not see.
func (s State) Status(name string) Status {
	r, known := s.Rollouts[name]
	status := Status{Name: name, Rollout: r, Members: []Member{}, OnPause: s.isOnPause(name)}
	_, status.HasPause = s.Pauses[name]
	for _, other := range s.partners(name) {
		if r.Phase == Rolling && s.isOnPause(other) {
			status.PausedPartner = other
		}
	}
	if allowed := r.Limits().Strategy.MaxFailures; allowed.Number > 0 {
		status.Budget = allowed.RoundedDown(s.size(name))
	}
	for _, n := range s.Nodes {
		p, want := Progress{}, r.Goal().For(n.Labels)
		if n.Progress != nil {
			p = *n.Progress
		}
		m := Member{Node: n.Name, Standing: Waiting, Selected: !want.IsZero(), Revision: r.number(p.Held[name]), Down: !n.Online, Kept: describeKept(p.Kept[name])}
		f, failed := n.failure(name, r)
		m.Reason = r.Ailing[n.Name]
		if joining, hasFailed := r.joiningFailure(name, n); hasFailed {
			m.Reason = fmt.Sprintf("cannot take revision %d meanwhile: %s", joining.Revision, joining.Reason)
		}
		switch {
		case n.hasTurnIn(name):
			m.Standing = Applying
		case p.Held[name] == want && want.IsZero():
			continue
		case p.Held[name] == want:
			m.Standing = Current
		case !known:
			m.Standing, status.Phase = Orphaned, Orphaned
		case s.isHeldBack(name, n):
			m.Standing = HeldBack
		case failed:
			m.Standing, m.Reason = Failed, f.Reason
		case !n.Online:
			m.Standing = Offline
		}
		status.Members = append(status.Members, m)
	}
	idle := s.idleService(name, r.Goal())
	status.Problem = cmp.Or(status.problem(), idle)
	_, selected := status.Count()
	selectorMatches := slices.ContainsFunc(s.Nodes, func(n Node) bool { return r.Goal().Selector.Matches(n.Labels) })
	if selected == 0 && selectorMatches { // so the cause is in its services
		status.Problem = cmp.Or(idle, status.Problem)
	}
	return status
}

func (r Rollout) number(held project.AssignmentRef) int {
	if held.IsZero() {
		return 0
	}
	for _, revision := range []Revision{r.Goal(), r.Stable, r.Target} {
		if held.IsOf(revision.Digest) {
			return revision.Number
		}
	}
	return cmp.Or(r.Outdated[held.Document], -1)
}

// IsStopped reports whether the rollout waits for an operator to end a pause.
func (s Status) IsStopped() bool { return s.OnPause || s.PausedPartner != "" }

// Busy reports whether an online node still has to change.
func (s Status) Busy() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Standing == Waiting || m.Standing == Applying })
}

// Count returns how many selected nodes have reached the goal, and how many there are.
func (s Status) Count() (current, selected int) {
	current = lists.Count(s.Members, func(m Member) bool { return m.Selected && m.Standing == Current })
	return current, lists.Count(s.Members, func(m Member) bool { return m.Selected })
}

// With returns the names of the nodes that have a standing.
func (s Status) With(standing Standing) (names []string) {
	for _, m := range s.Members {
		if m.Standing == standing {
			names = append(names, m.Node)
		}
	}
	return names
}

// HasFailed reports whether a rollout has halted, or more nodes cannot take its revision than its budget allows.
func (s Status) HasFailed() bool {
	failed := len(s.With(Failed))
	current, _ := s.Count()
	return s.Halted() || failed > s.Budget || failed > 0 && current == 0
}

// Activity says what a revision on trial is doing, if there is more to say than that nodes take their turns.
func (s Status) Activity() string {
	strategy := s.Target.Strategy
	switch b := s.Batch; {
	case s.OnPause:
		return fmt.Sprintf("paused until 'nodectl group resume %s'", s.Name)
	case s.PausedPartner != "":
		return fmt.Sprintf("paused until 'nodectl group resume %s', which is part of the same change", s.PausedPartner)
	case s.Wait.Node != "":
		return s.Wait.Node + " waits " + s.Wait.Reason
	case b.Soaks && len(s.ailingCanaries()) > 0:
		return "the soak has stopped for a problem on " + Some(s.ailingCanaries())
	case b.Closes:
		return fmt.Sprintf("the soak ends when the canaries (%s) have passed their next health checks", Some(b.Nodes))
	case b.Soaks:
		return fmt.Sprintf("the canaries (%s) must stay healthy for %v", Some(b.Nodes), strategy.Soak)
	case b.IsCanary:
		return "canaries first: " + Some(b.Nodes)
	case len(b.Nodes) == 0, strategy.Batch.Number == 0 && strategy.ByLabel == "":
		return ""
	case strategy.ByLabel == "":
		return fmt.Sprint("batch ", b.Number)
	case b.Value == "":
		return fmt.Sprintf("batch %d, without %s", b.Number, strategy.ByLabel)
	}
	return fmt.Sprintf("batch %d, in %s=%s", s.Batch.Number, strategy.ByLabel, s.Batch.Value)
}

// Settled reports whether nothing more will happen until a node or an operator does something.
func (s Status) Settled() bool {
	if s.OnPause || s.Batch.IsCanary {
		return false
	}
	if s.Phase == Rolling { // it waits for a first node
		current, _ := s.Count()
		return !s.Busy() && current == 0 && s.Target.Digest != "" && s.Target.Digest != s.Stable.Digest &&
			!slices.ContainsFunc(s.Members, func(m Member) bool { return m.Standing == Failed })
	}
	if s.Phase == Paused {
		return !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Standing == Applying })
	}
	return s.Phase != Reverting && !s.Busy()
}

// Gone reports whether the group is deleted and no node has its config.
func (s Status) Gone() bool { return s.Phase == Done && s.Target.Digest == "" && len(s.Members) == 0 }

// Summary says in a line how the group stands.
func (s Status) Summary() string {
	current, selected := s.Count()
	text := fmt.Sprintf("revision %d is on %d of %d nodes", s.Goal().Number, current, selected)
	switch live := s.Live(); {
	case s.Phase == Orphaned:
		return fmt.Sprintf("the store does not have it, but %d nodes have its config", len(s.Members))
	case s.Goal().Digest == "" && len(s.Members) > 0:
		text = fmt.Sprintf("%d nodes still have its config", len(s.Members))
	case s.Goal().Digest == "":
		text = "no node has its config"
	case selected == 0:
		text = fmt.Sprintf("revision %d waits for a node that matches", s.Goal().Number)
	case live == 0:
		text += "; no node is up"
	case live < selected:
		text += fmt.Sprintf("; %d down", selected-live)
	}
	if failed := s.With(Failed); len(failed) > 0 && s.Budget > 0 {
		text += fmt.Sprintf("; %d failed (%s)", len(failed), Some(failed))
	}
	if held := s.With(HeldBack); len(held) > 0 {
		text += fmt.Sprintf("; %d held back (%s)", len(held), Some(held))
	}
	if activity := s.Activity(); activity != "" {
		text += "; " + activity
	}
	if left := s.SoakLeft(); left > 0 && !s.IsStopped() {
		text += fmt.Sprintf(", %v left", left)
	}
	if s.HasPause && !s.OnPause {
		text += fmt.Sprintf("; new revisions wait for 'nodectl group resume %s'", s.Name)
	}
	if s.IsTransaction && s.Phase == Rolling {
		text += "; it is closed to clients until its upgrade has ended"
	}
	if s.Phase == Paused {
		text = "paused; " + text
	}
	if s.Failure != nil {
		return fmt.Sprintf("revision %d failed on %s; %s", s.Target.Number, s.Failure.Node, text)
	} else if s.Target.Digest == "" {
		return "deleted; " + text
	}
	return text
}

// outdated returns the value of Rollout.Outdated for the beginning of a group's latest revision.
func (s State) outdated(group string) map[string]int {
	var numbers map[string]int
	note := func(digest string, number int) {
		isHeld := slices.ContainsFunc(s.Nodes, func(n Node) bool {
			return n.Progress != nil && n.Progress.Held[group].Document == digest
		})
		if !isHeld || digest == "" {
			return
		}
		if numbers == nil {
			numbers = map[string]int{}
		}
		numbers[digest] = number
	}
	for digest, number := range s.Rollouts[group].Outdated { // the history may have forgotten it
		note(digest, number)
	}
	for _, r := range s.Groups[group].Revisions {
		note(r.Digest, r.Number)
	}
	return numbers
}
