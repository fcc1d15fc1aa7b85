package rollout

import (
	"cmp"
	"fmt"
	"slices"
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
)

// A Member is a node that has a group's config, or should have it.
type Member struct {
	Node     string   `json:"node"`
	Standing Standing `json:"state"`
	Selected bool     `json:"selected"`         // false while it leaves the group
	Revision int      `json:"revision"`         // that it has; 0 for none, -1 for an outdated one
	Reason   string   `json:"reason,omitempty"` // of a failure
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
}

// Status describes a group. It does not need State.Groups, which readers may not see.
func (s State) Status(name string) Status {
	r, known := s.Rollouts[name]
	status := Status{Name: name, Rollout: r, Members: []Member{}}
	for _, n := range s.Nodes {
		p, want := Progress{}, r.Goal().For(n.Labels)
		if n.Progress != nil {
			p = *n.Progress
		}
		m := Member{Node: n.Name, Standing: Waiting, Selected: want != "", Revision: r.number(p.Held[name]), Down: !n.Online, Kept: describeKept(p.Kept[name])}
		f, failed := n.failure(name, r)
		_, inTurn := p.moveOf(name)
		switch {
		case inTurn:
			m.Standing = Applying
		case p.Held[name] == want && want == "":
			continue
		case p.Held[name] == want:
			m.Standing = Current
		case !known:
			m.Standing, status.Phase = Orphaned, Orphaned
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

func (r Rollout) number(digest string) int {
	if digest == "" {
		return 0
	}
	for _, revision := range []Revision{r.Goal(), r.Stable, r.Target} {
		if revision.Digest == documentOf(digest) {
			return revision.Number
		}
	}
	return -1
}

// Busy reports whether an online node still has to change.
func (s Status) Busy() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Standing == Waiting || m.Standing == Applying })
}

// Count returns how many selected nodes have reached the goal, and how many there are.
func (s Status) Count() (current, selected int) {
	for _, m := range s.Members {
		if m.Selected {
			selected++
			if m.Standing == Current {
				current++
			}
		}
	}
	return current, selected
}

// Settled reports whether nothing more will happen until a node or an operator does something.
func (s Status) Settled() bool {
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
