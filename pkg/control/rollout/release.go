package rollout

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file rolls out a release of the operating system. A release is a group with two revisions, what the nodes ran
// before and the release, so it has the canaries, the soak, the batches, the budget and the holds of a config.
// It differs in what reboots.go adds, and in that it is reverted only on request.

// A Condition is where a node is with respect to the goal of a Release.
type Condition int

// The conditions.
const (
	Ready    Condition = iota
	Slow               // it can take the release now, but reboots into it later
	Changing           // it has a turn
	Staged             // it has had its turn, and reboots later
	Arrived
	Broken // its turn has failed
	Later  // it will be Ready without anybody's help, as when its reboot window opens
	Unable // until somebody acts
)

// A Host is a node that a Release is for.
type Host struct {
	Name      string
	Labels    registry.Labels
	Online    bool
	Condition Condition
	Reason    string // why it is Broken
}

// A Course is the part of a Release that is stored. The zero value is a rollout that has not begun.
type Course struct {
	Phase Phase `json:"phase"` // Paused after a failure
	Batch Batch `json:"batch,omitzero"`
	// LacksCanaries says that the batches were chosen under a strategy without canaries.
	LacksCanaries bool `json:"noCanaries,omitempty"`
	// FailedOn and Failure say what has halted it.
	FailedOn string            `json:"failedOn,omitempty"`
	Failure  string            `json:"failure,omitempty"`
	Ailing   map[string]string `json:"ailing,omitempty"` // by canary
	// Canaries are those of a rollout that has halted before their soak was over.
	Canaries []string `json:"canaries,omitempty"`
}

// Unproved returns the canaries that have not passed their soak.
func (c Course) Unproved() []string {
	if c.Batch.IsCanary {
		return c.Batch.Nodes
	}
	return c.Canaries
}

// A Release is all that the decisions about the rollout of one release depend on.
type Release struct {
	Course
	Age      time.Duration // for which the caller has seen Course unchanged
	Strategy Strategy
	IsPaused bool
	GoesBack bool   // the goal is what the nodes ran before
	Hosts    []Host // in the order in which they should change
	Pools    []Pool
	Ailments []stage.Ailment // of the canaries, since their turns
	Checks   stage.Checks
}

// An Advance is what follows from a Release.
type Advance struct {
	Course
	Granted []string          // the hosts whose turns begin
	Needed  map[string]string // by host, the name of a pool that cannot do without it, even when no other host has a turn
}

const (
	releaseGroup = "release"
	// The digests of the two revisions.
	earlierDigest, releaseDigest = "earlier", "release"
)

// Advance takes all steps that are due.
func (r Release) Advance() Advance {
	r.Course = r.amended()
	if r.Phase == Paused {
		return Advance{Course: r.Course}
	}
	s := r.state()
	known := stage.Known{
		Harm:        map[string]stage.Harm{releaseGroup: {Ailments: r.Ailments}},
		RolloutAges: map[string]time.Duration{releaseGroup: r.Age},
		Checks:      map[string]stage.Checks{releaseGroup: r.Checks},
	}
	var granted []string
	for {
		step, _, due := s.NextKnowing(known)
		if !due {
			break
		}
		if step.Node == "" {
			step.Rollout.Stable = s.Groups[releaseGroup].Revisions[0] // nodes that come later also come from there
			s.Rollouts[releaseGroup], known.RolloutAges[releaseGroup] = step.Rollout, 0
			continue
		}
		at := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Name == step.Node })
		s.Nodes[at].Progress = &step.Progress
		granted = append(granted, step.Node)
	}
	next := s.Rollouts[releaseGroup]
	if next.Phase == Paused {
		r.Canaries, next.Ailing = r.Unproved(), r.Ailing // a halt does not cure them
	}
	r.Phase, r.Batch, r.Ailing = next.Phase, next.Batch, next.Ailing
	if next.Failure != nil {
		r.FailedOn, r.Failure = next.Failure.Node, next.Failure.Reason
	}
	return Advance{r.Course, granted, s.reboots.needed}
}

// amended returns the course after what only a release has: a change of its options, or failures on its way back.
func (r Release) amended() Course {
	c, lacksCanaries := r.Course, r.Strategy.Canary.Number == 0
	switch {
	case c.LacksCanaries && !lacksCanaries: // the nodes that are left get canaries of their own
		c.Batch = Batch{}
	case c.Batch.IsCanary && lacksCanaries, r.Strategy.hasBatchesOf(Strategy{}):
		c.Batch = Batch{Number: c.Batch.Number}
	}
	c.LacksCanaries = lacksCanaries
	broken := slices.DeleteFunc(slices.Clone(r.Hosts), func(h Host) bool { return h.Condition != Broken })
	if r.GoesBack && c.Phase != Paused && len(broken) > r.Strategy.MaxFailures.RoundedDown(len(r.Hosts)) {
		c.Phase, c.FailedOn, c.Failure = Paused, broken[0].Name, broken[0].Reason
	}
	return c
}

func (r Release) state() State {
	earlier := Revision{Number: 1, Digest: earlierDigest, Strategy: r.Strategy}
	target := Revision{Number: 2, Digest: releaseDigest, Strategy: r.Strategy}
	rollout := Rollout{Target: target, Stable: earlier, Phase: r.Phase, Batch: r.Batch, Ailing: r.Ailing}
	from, goal := earlier.For(nil), target.For(nil)
	if r.GoesBack {
		from, goal = goal, from
	}
	switch {
	case r.Phase != "":
	case r.GoesBack:
		rollout.Phase = Reverting
	default:
		rollout.Phase = Rolling
	}
	s := State{
		Groups:   map[string]Group{releaseGroup: {Revisions: []Revision{earlier, target}}},
		Rollouts: map[string]Rollout{releaseGroup: rollout},
		reboots:  newReboots(r.Hosts, r.Pools),
	}
	if r.IsPaused {
		s.Pauses = map[string]Pause{releaseGroup: {Digest: releaseDigest}}
	}
	for _, h := range r.Hosts {
		p := &Progress{Held: map[string]project.AssignmentRef{releaseGroup: from}}
		switch h.Condition {
		case Arrived:
			p.Held[releaseGroup] = goal
		case Changing:
			p.Turn = &Turn{Moves: map[string]Move{releaseGroup: {target.Number, goal}}}
		case Broken:
			p.Failures = map[string]Failure{releaseGroup: {Node: h.Name, Revision: target.Number, Assignment: goal, Reason: h.Reason, Count: 1}}
		}
		s.Nodes = append(s.Nodes, Node{Name: h.Name, Labels: h.Labels, Online: h.Online, Progress: p})
	}
	return s
}
