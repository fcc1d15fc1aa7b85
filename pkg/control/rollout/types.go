// Package rollout decides how the config of a group reaches its nodes: which node changes
// next, when a revision is done, and when it halts and is reverted. It has no I/O and no
// clock; package coordinator stores its values and carries out its steps. A Release has the same pace.
package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Revision is one version of a group. The zero value puts nothing on any node.
type Revision struct {
	Number   int           `json:"number"`
	Digest   string        `json:"digest"` // of its document; empty if it deletes the group
	Selector Selector      `json:"selector"`
	Strategy Strategy      `json:"strategy"`
	Timeout  time.Duration `json:"timeout"` // for a node to become healthy
	Settle   time.Duration `json:"settle"`  // how long it must stay healthy
	Time     time.Time     `json:"time"`
	Author   string        `json:"author"`
	Note     string        `json:"note,omitempty"`
	// Patience takes the place of Timeout while this revision rolls out, and no later one inherits it.
	Patience time.Duration `json:"patience,omitempty"`
	// Services are those of a Compose project, in the order of their dependencies.
	Services []project.Placement `json:"services,omitempty"`
	// Stopped names those that an operator has stopped. Their nodes know that from their definitions.
	Stopped []string `json:"stopped,omitempty"`
	// GivenUp names those among them that a restore has stopped, because they failed to start. The next revision has none.
	GivenUp []string `json:"givenUp,omitempty"`
	// Jobs names those that have a schedule, and Locks has the lock of each that has standbys. Both are for readers, who get no definitions.
	Jobs  []string          `json:"jobs,omitempty"`
	Locks map[string]string `json:"locks,omitempty"`
	// Routes are the names that the proxy for HTTPS serves.
	Routes []project.Route `json:"routes,omitempty"`
	// Together names the other groups whose revisions of the same Time roll out as one change with this revision.
	Together []string `json:"together,omitempty"`
	// Unchecked has the nodes that could not say what this revision does to their SSH access.
	Unchecked Unchecked `json:"unchecked,omitzero"`
	// Declared has what a recovery has replaced with the name of a node: the group's selector under "", and the constraints
	// of a service under its name. Only a draft from files reads it. Nodes go by Selector and Services.
	Declared map[string]Declared `json:"declared,omitempty"`
	Unknown  codec.Unknown       `json:",embed"`
}

// Declared is a selector as the owner's files have it, with the nodes that it matched when it was replaced.
type Declared struct {
	Selector Selector `json:"selector"`
	Matched  []string `json:"matched,omitempty"`
}

// Unchecked are nodes that check a revision themselves. They refuse it for a lock-out to which nobody has consented.
type Unchecked struct {
	Nodes []string `json:"nodes"`
	// Agreed has the Digest of each sentence about a lock-out that has got consent for another node.
	Agreed []string `json:"agreed,omitempty"`
}

// Allowance returns the time that a node has to become healthy with this revision.
func (r Revision) Allowance() time.Duration { return cmp.Or(r.Patience, r.Timeout) }

// For returns what a node should have, which may be nothing. For a Compose project it needs the labels that placement adds.
func (r Revision) For(labels registry.Labels) project.AssignmentRef {
	assigned := r.assignedTo(labels)
	runsNothing := len(r.Services) > 0 && assigned == 0
	if !r.Selector.Matches(labels) || runsNothing {
		return project.AssignmentRef{}
	}
	return project.AssignmentRef{Document: r.Digest, Services: assigned}
}

// Selects reports whether the selector matches a node, also by the labels that placement adds, such as the node's name.
func (r Revision) Selects(n registry.Node) bool {
	return r.Selector.Matches(project.Facts(n.Labels, n.Name, n.MachineID, n.Replica))
}

// Is reports whether two values are the same revision, even if the group was erased in between.
func (r Revision) Is(other Revision) bool {
	return r.Number == other.Number && r.Time.Equal(other.Time)
}

// A Group is what operators have asked for.
type Group struct {
	Revisions []Revision    `json:"revisions"` // oldest first
	Unknown   codec.Unknown `json:",embed"`
}

// Latest returns the last revision, or the zero value.
func (g Group) Latest() Revision {
	if len(g.Revisions) == 0 {
		return Revision{}
	}
	return g.Revisions[len(g.Revisions)-1]
}

// Find returns a revision by its number.
func (g Group) Find(number int) (Revision, bool) {
	return lists.Find(g.Revisions, func(r Revision) bool { return r.Number == number })
}

// A Phase is how far a revision has come.
type Phase string

// A revision goes from Rolling to Done or, after a failure, to Paused or through Reverting to Reverted.
const (
	Rolling    Phase = "rolling"
	Done       Phase = "done"
	Reverting  Phase = "reverting"
	Reverted   Phase = "reverted"
	Superseded Phase = "superseded" // by the next revision, before it was done
	Paused     Phase = "paused"     // a revert would abandon what a service has written, so the nodes stay as they are
)

// A History is what a rollout remembers about revisions, by their numbers.
type History struct {
	Earlier map[int]Phase `json:"earlier,omitempty"` // how those before the target ended
	Written int           `json:"written,omitempty"` // the target, once it can no longer be reverted
}

// IsZero reports whether there is nothing to store.
func (h History) IsZero() bool { return len(h.Earlier) == 0 && h.Written == 0 }

// A Rollout is the state of a group. Only the coordinator writes it, except that an operator may end a soak.
type Rollout struct {
	Target  Revision `json:"target"` // the latest revision
	Stable  Revision `json:"stable"` // the last that was done
	Phase   Phase    `json:"phase"`
	Failure *Failure `json:"failure,omitempty"` // what halted Target
	History History  `json:"earlier,omitzero"`
	// Batch is that of Target, while it is Rolling with a strategy that has batches.
	Batch Batch `json:"batch,omitzero"`
	// Ailing has, by node, what has stopped working since Target began to roll out. It is only for readers.
	Ailing map[string]string `json:"ailing,omitempty"`
	// Wait is a turn that is due, and has not got its permit. It is only for readers.
	Wait Wait `json:"wait,omitzero"`
	// IsTransaction says that the node of Target has begun a project.Transaction for it.
	IsTransaction bool `json:"transaction,omitempty"`
	// Outdated has, by digest, the numbers of the earlier revisions that nodes had when Target began. It is only for readers.
	Outdated map[string]int `json:"outdated,omitempty"`
	Unknown  codec.Unknown  `json:",embed"`
}

// Halted reports whether Target has failed.
func (r Rollout) Halted() bool { return r.goesBack() || r.Phase == Paused }

// HasReverted reports whether a revision of its group has failed, and the nodes have left it or are leaving it.
func (r Rollout) HasReverted(old Revision) bool {
	return r.History.Earlier[old.Number] == Reverted || old.Is(r.Target) && !old.Is(r.Goal())
}

func (r Rollout) goesBack() bool { return r.Phase == Reverting || r.Phase == Reverted }

// Goal returns the revision that nodes are brought to.
func (r Rollout) Goal() Revision {
	if r.goesBack() {
		return r.Stable
	}
	return r.Target
}

// UncheckedFor returns what the revision asks of a node that is to get an assignment, or to lose the group for the zero value.
func (r Rollout) UncheckedFor(node string, a project.AssignmentRef) (agreed []string, mustCheck bool) {
	revision := r.Goal()
	if !a.IsZero() && a.Document != revision.Digest { // as for a node that joins during a soak
		revision = r.Stable
	}
	return revision.Unchecked.Agreed, slices.Contains(revision.Unchecked.Nodes, node)
}

// A Failure is a turn that did not succeed.
type Failure struct {
	Node       string                `json:"node"`
	Revision   int                   `json:"revision"` // the group's Target at the time
	Assignment project.AssignmentRef `json:"digest"`   // what the node was to have
	Reason     string                `json:"reason"`
	Count      int                   `json:"count"` // in a row
	Cause      errcode.Cause         `json:"cause,omitzero"`
}

// Err returns the reason with its cause, or nil for nil.
func (f *Failure) Err() error {
	if f == nil {
		return nil
	}
	return f.Cause.Received(f.Reason)
}

// LacksConsent reports whether the node has not tried the revision, because it is one of its Unchecked.
func (f Failure) LacksConsent() bool { return f.Cause.Code == errcode.NeedsConsent }

// A Move is the part of a turn that concerns one group.
type Move struct {
	Revision   int                   `json:"revision"` // the group's Target at the time
	Assignment project.AssignmentRef `json:"digest"`   // zero to leave the group
}

// A Turn is a node's permission to change. It holds a slot in each of its groups.
type Turn struct {
	ID        string          `json:"id"`
	Moves     map[string]Move `json:"moves"` // by group
	Timeout   time.Duration   `json:"timeout"`
	Settle    time.Duration   `json:"settle"`
	Restore   bool            `json:"restore,omitempty"`   // it undoes a halted revision, so health is no condition
	Cancelled bool            `json:"cancelled,omitempty"` // the node must undo what it has begun
	// Project is its one group, if turns of other Compose projects may run beside it.
	Project string `json:"project,omitempty"`
	// IsTransaction is set by the node BEFORE it begins a project.Transaction, which may outlast the Timeout.
	IsTransaction bool          `json:"transaction,omitempty"`
	Unknown       codec.Unknown `json:",embed"`
}

// Reach is how long a healthy node tries to reach a quorum before it reverts.
func (t Turn) Reach() time.Duration { return min(t.Timeout, time.Minute) }

// Deadline is how long the coordinator waits for the turn to end.
func (t Turn) Deadline() time.Duration {
	deadline := t.Timeout + t.Reach() + 15*time.Second
	if t.IsTransaction {
		deadline += project.LongestTransaction
	}
	return deadline
}

// Progress is what a node has and does. The node and the coordinator write it, by
// compare-and-swap.
type Progress struct {
	Held     map[string]project.AssignmentRef `json:"held,omitempty"` // by group, what the node has confirmed
	Turn     *Turn                            `json:"turn,omitempty"`
	Failures map[string]Failure               `json:"failures,omitempty"` // by group
	// Beside are the turns of further projects. There are none without Turn.
	Beside []Turn `json:"beside,omitempty"`
	// Shared has the revisions of the last turns that independent groups have shared, by group. Their failures do not count.
	Shared map[string]int `json:"shared,omitempty"`
	// Kept has, by group and service, the digests of the images that a revert has left on their data.
	Kept    map[string]map[string]string `json:"kept,omitempty"`
	Unknown codec.Unknown                `json:",embed"`
}

// ByTurn returns the same progress once for each of its turns, with that one as Turn.
func (p Progress) ByTurn() (all []Progress) {
	turns := p.turns()
	for i := range turns {
		p.Turn, p.Beside = &turns[i], slices.Concat(turns[:i], turns[i+1:])
		all = append(all, p)
	}
	return all
}

func (p Progress) turns() []Turn {
	if p.Turn == nil {
		return nil
	}
	return append([]Turn{*p.Turn}, p.Beside...)
}

// moveOf returns what a turn does in a group.
func (p Progress) moveOf(group string) (_ Move, inTurn bool) {
	for _, turn := range p.turns() {
		if move, isOurs := turn.Moves[group]; isOurs {
			return move, true
		}
	}
	return Move{}, false
}

const maxReason = 2000

// End returns the progress after its turn has ended: with a reason, in failure. The failure
// of a cancelled turn does not count.
func (p Progress) End(node string, held map[string]project.AssignmentRef, reason string, cause errcode.Cause) Progress {
	cause.Code = cmp.Or(cause.Code, errcode.Other)
	next := Progress{Held: held, Kept: p.Kept, Shared: maps.Clone(p.Shared), Failures: map[string]Failure{}, Unknown: p.Unknown}
	maps.Copy(next.Failures, p.Failures)
	if len(p.Beside) > 0 {
		next.Turn, next.Beside = &p.Beside[0], p.Beside[1:]
	}
	if p.Turn == nil || p.Turn.Cancelled {
		return next
	}
	_, isInTurn := p.Turn.Moves[cause.Group]
	hasCulprit := isInTurn && p.Shared[cause.Group] != 0
	for group, move := range p.Turn.Moves {
		last := next.Failures[group]
		delete(next.Failures, group)
		if reason == "" || hasCulprit {
			delete(next.Shared, group)
		}
		if reason == "" || hasCulprit && group != cause.Group {
			continue
		}
		if last.Revision != move.Revision || last.Assignment != move.Assignment {
			last.Count = 0
		}
		line := fmt.Sprintf("%.*s", maxReason, strings.Join(strings.Fields(reason), " "))
		next.Failures[group] = Failure{node, move.Revision, move.Assignment, line, last.Count + 1, cause}
	}
	return next
}

// A Node is a member of the cluster.
type Node struct {
	Name       string
	Labels     registry.Labels
	Online     bool
	HasProblem bool
	Progress   *Progress // nil until it has reported
	// Age is how long the coordinator has seen Progress unchanged, by its own clock.
	Age time.Duration
}

// State is all that decisions depend on.
type State struct {
	Groups   map[string]Group
	Rollouts map[string]Rollout
	Pauses   map[string]Pause
	Nodes    []Node // sorted by name
}
