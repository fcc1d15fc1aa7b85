package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// This file rolls out a release of the operating system. It has the pace of a config: canaries, a soak, batches, a budget and holds.
// It differs in that a node may put its turn off, and in that a failure halts it without a revert, which would be another reboot.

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
	Name       string
	Labels     registry.Labels
	Online     bool
	Condition  Condition
	Reason     string // why it is Broken
	HasProblem bool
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
	// Permit lacks the disruptions of the hosts that are Changing.
	Permit   permit.Facts
	IsRepair bool            // see permit.Disruption
	Ailments []stage.Ailment // of the canaries, since their turns
	Checks   stage.Checks
}

// An Advance is what follows from a Release.
type Advance struct {
	Course
	Granted []string // the hosts whose turns begin
	// Refused has, by host, why it cannot reboot, whatever the other hosts of this release do. Such a host holds up no other.
	Refused map[string]permit.Refusal
}

// Advance takes all steps that are due.
func (r Release) Advance() Advance {
	r.Course = r.amended()
	if r.Phase == Paused {
		return Advance{Course: r.Course}
	}
	u := upgrade{Release: r, refused: map[string]permit.Refusal{}}
	u.Hosts = slices.Clone(r.Hosts)
	u.noteRefusals()
	for u.advance() {
		u.Age = 0
	}
	granted := u.grant()
	return Advance{u.Course, granted, u.refused}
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

// An upgrade makes the decisions of one call of Advance.
type upgrade struct {
	Release
	refused map[string]permit.Refusal
}

func (u *upgrade) pace() pace {
	return pace{Strategy: u.Strategy, size: len(u.Hosts), batch: u.Batch, age: u.Age, checks: u.Checks, fits: u.fits}
}

func (u *upgrade) with(c Condition) (names []string) {
	for _, h := range u.Hosts {
		if h.Condition == c {
			names = append(names, h.Name)
		}
	}
	return names
}

func (u *upgrade) reboot(node string) permit.Disruption {
	return permit.Request{Purpose: permit.Update, IsRepair: u.IsRepair || u.GoesBack}.Disruption(node)
}

// noteRefusals leaves out a refusal that only follows from the hosts which are Changing, because those are expected back.
func (u *upgrade) noteRefusals() {
	all := u.Permit.With(lists.Map(u.with(Changing), u.reboot)...)
	for _, h := range u.Hosts {
		if h.Condition != Ready {
			continue
		}
		refusal := u.Permit.Ask(u.reboot(h.Name))
		if refusal != nil && !refusal.Passes {
			refusal = all.Ask(u.reboot(h.Name))
			if refusal != nil && refusal.Passes {
				continue
			}
		}
		if refusal != nil {
			u.refused[h.Name] = *refusal
		}
	}
}

// fits reports whether a node can reboot together with some others. A rollback waits for no broken instance, but it does not take all at once.
func (u *upgrade) fits(node string, others []string) bool {
	beside, own := lists.Map(others, u.reboot), u.reboot(node)
	if u.Permit.With(beside...).Ask(own) != nil {
		return false
	}
	own.IsRepair, own.IsTrial = false, true
	return !u.GoesBack || permit.Facts{Pools: u.Permit.Pools, UnderWay: beside}.Ask(own) == nil
}

func (u *upgrade) isHeld(h Host) bool { return slices.Contains(u.Strategy.Hold, h.Name) }

// isDue reports whether a host waits for nothing but its turn.
func (u *upgrade) isDue(h Host) bool {
	_, isRefused := u.refused[h.Name]
	return h.Online && (h.Condition == Ready || h.Condition == Slow) && !isRefused && !u.isHeld(h)
}

// isExpected reports whether a host that is not due will change without anybody's help.
func (u *upgrade) isExpected(h Host) bool {
	_, isRefused := u.refused[h.Name]
	return h.Online && (h.Condition == Later || h.Condition == Staged || isRefused) && !u.isHeld(h)
}

// ailments returns those of the canaries that have the release.
func (u *upgrade) ailments() []stage.Ailment {
	return slices.DeleteFunc(slices.Clone(u.Ailments), func(a stage.Ailment) bool {
		counts := slices.ContainsFunc(u.Hosts, func(h Host) bool { return h.Name == a.Node && h.Condition == Arrived && !u.isHeld(h) })
		return u.Phase != Rolling || !u.Batch.HasCanary(a.Node) || !counts
	})
}

// advance takes one step of the course, and reports whether there was one.
func (u *upgrade) advance() bool {
	isBusy := slices.ContainsFunc(u.Hosts, func(h Host) bool { return h.Condition == Changing || u.isDue(h) })
	isOver := u.Phase == Done || u.Phase == Reverted
	switch {
	case u.Phase == Paused, isOver && !isBusy:
		return false
	case isOver, u.Phase == "": // a node that has returned or joined opens it again, so that its failure still halts it
		u.Phase = Rolling
		if u.GoesBack {
			u.Phase = Reverting
		}
		return true
	case u.Phase == Rolling && (u.halt(isBusy) || u.noteAilments()):
		return true
	case u.Phase == Rolling && u.IsPaused:
		return false
	case u.Phase == Rolling && u.nextBatch():
		return true
	case isBusy, u.Batch.IsCanary, slices.ContainsFunc(u.Hosts, u.isExpected):
		return false
	case u.Phase == Reverting:
		u.Phase = Reverted
		return true
	case len(u.with(Arrived)) == 0: // no node has tried it
		return false
	}
	u.Phase, u.Batch, u.Ailing = Done, Batch{Number: u.Batch.Number}, nil // it remembers that it has had its canaries
	return true
}

func describeCanary(a stage.Ailment) string {
	return fmt.Sprintf("after its health gate: %.*s", maxReason, a.Problem)
}

// halt stops the rollout for a failure that it does not tolerate, and reports whether it has.
func (u *upgrade) halt(isBusy bool) bool {
	var failures []Failure
	for _, a := range u.ailments() {
		if a.Age >= maxLag && !slices.Contains(nodesOf(failures), a.Node) {
			failures = append(failures, Failure{Node: a.Node, Reason: describeCanary(a)})
		}
	}
	for _, h := range u.Hosts {
		if h.Condition == Broken {
			failures = append(failures, Failure{Node: h.Name, Reason: h.Reason})
		}
	}
	p := u.pace()
	f, isFatal := p.blame(failures, !isBusy && len(u.with(Arrived)) == 0, p.tolerates)
	if isFatal { // Ailing stays, because a halt cures nothing
		u.Canaries = u.Unproved()
		u.Phase, u.Batch, u.FailedOn, u.Failure = Paused, Batch{}, f.Node, f.Reason
	}
	return isFatal
}

// noteAilments begins the soak anew if they have changed. A canary keeps its first text, so a problem whose details change causes no writes.
func (u *upgrade) noteAilments() (changed bool) {
	ailing := map[string]string{}
	for _, a := range u.ailments() {
		ailing[a.Node] = cmp.Or(u.Ailing[a.Node], ailing[a.Node], describeCanary(a))
	}
	if maps.Equal(ailing, u.Ailing) {
		return false
	}
	u.Ailing, u.Batch.Soaked, u.Batch.Closes = ailing, 0, false
	return true
}

func (u *upgrade) hasBatches() bool {
	return u.Phase == Rolling && !u.Strategy.hasBatchesOf(Strategy{})
}

func (u *upgrade) nextBatch() (changed bool) {
	if u.Batch.Soaks && slices.ContainsFunc(u.with(Changing), u.Batch.HasCanary) { // a canary that was away gets the whole soak too
		u.Batch.Soaks, u.Batch.Soaked, u.Batch.Closes = false, 0, false
		return true
	}
	// No other node takes the place of a canary that has yet to reboot, because that would spread the release untried.
	if !u.hasBatches() || len(u.ailments()) > 0 || slices.ContainsFunc(u.with(Staged), u.Batch.HasCanary) {
		return false
	}
	// A poor canary is not chosen only because the better ones are busy for a moment.
	awaitsBetter := u.Batch.Number == 0 && u.Strategy.Canary.Number > 0 && slices.ContainsFunc(u.Hosts, func(h Host) bool {
		return u.refused[h.Name].Passes && !h.HasProblem && !u.isHeld(h)
	})
	var targets []target
	for _, h := range u.Hosts {
		isLeftOut := awaitsBetter && (h.Condition == Slow || h.HasProblem)
		targets = append(targets, target{
			name: h.Name, labels: h.Labels, isDue: u.isDue(h) && !isLeftOut, isChanging: h.Condition == Changing,
			hasTried: h.Condition == Arrived && h.Online && !u.isHeld(h), provesNothing: h.Condition == Slow, hasProblem: h.HasProblem,
		})
	}
	u.Batch, changed = u.pace().nextBatch(targets)
	return changed
}

// grant returns the hosts whose turns begin.
func (u *upgrade) grant() (granted []string) {
	if u.Phase == Paused || u.Phase == Rolling && u.IsPaused || len(u.ailments()) > 0 {
		return nil
	}
	changing := u.with(Changing)
	var busy []registry.Labels
	for _, h := range u.Hosts {
		if h.Condition == Changing {
			busy = append(busy, h.Labels)
		}
	}
	for _, h := range u.Hosts {
		if !u.isDue(h) || !u.pace().hasSlot(h.Labels, busy) || u.hasBatches() && !slices.Contains(u.Batch.Nodes, h.Name) {
			continue
		}
		if h.Condition == Slow || u.fits(h.Name, changing) {
			granted, changing, busy = append(granted, h.Name), append(changing, h.Name), append(busy, h.Labels)
		}
	}
	return granted
}
