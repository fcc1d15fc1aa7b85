// Package stage orders a change of a Compose project across nodes, and its revert. It says what a
// node's next turn brings it to, and whether a revert would abandon data. It has no I/O and no clock.
// Package rollout hands out the turns.
// It runs mainly on the replica that coordinates, for the packages rollout and coordinator. The workstation's catalog
// and each node's discovery call it too.
//
// A service with data or standbys must not run twice. So a node first gets a turn that only stops
// the instances which the goal displaces, and their successors start AFTER every node has had it. A
// node that is down cannot be waited for. It is barred instead: when it returns, it neither registers
// those instances nor takes their locks. See docs/adr/0102-stop-before-start.md.
package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Details are what a plan needs from the definitions of a service, which only operators can read.
type Details struct {
	DefinitionID string
	Data         []string // where it keeps data
	Lock         string   // the name, if it has standbys
	Image        string   // its repository
	// Content is the digest of its image.
	Content string
	// Mode has what else makes a node start the same definition anew: its consents, and how its name resolves.
	Mode string
	// IsSkipped says that it is a migration which does not run for this revision.
	IsSkipped bool
	HasCheck  bool // its definition has a healthcheck
	// Detours are the renumbered private ports that it knows of, and OwnDetours the ports that it has itself.
	Detours, OwnDetours []string
}

// A Service is a Compose service in a Revision.
type Service struct {
	project.Placement
	Details
}

// pinned reports whether the service's data is on one node.
func (s Service) pinned() bool { return len(s.Data) > 0 && s.DataNode != project.DataNode{} }

// single reports whether at most one instance of the service may run.
func (s Service) single() bool { return s.pinned() || s.Lock != "" }

// A Revision is one version of a group. It has no services unless it is a Compose project.
type Revision struct {
	Document string
	Selector labels.Selector
	Services []Service // in the order of their dependencies
}

// assignedTo returns the services that a node runs.
func (r Revision) assignedTo(n Node) project.Set {
	if !r.Selector.Matches(n.Facts) {
		return 0
	}
	return r.where(func(s Service) bool { return s.Matches(n.Facts) })
}

// index returns the position of a service, or -1.
func (r Revision) index(name string) int {
	return slices.IndexFunc(r.Services, func(s Service) bool { return s.Name == name })
}

func (r Revision) has(name string) bool { return r.index(name) >= 0 }

// in returns the services of the revision that an assignment has.
func (r Revision) in(ref project.AssignmentRef) project.Set {
	if ref.Document != r.Document {
		return 0
	}
	return ref.Services
}

// A Node is a member of the cluster. Its assignments are for one group, and zero for none.
type Node struct {
	Facts  labels.Labels
	Online bool
	Held   project.AssignmentRef
	Trying project.AssignmentRef // in its turn, also if that was cancelled
	Failed project.AssignmentRef // in its last turn
	Queues []string              // the locks that it holds or waits for
	Bar    project.Bar           // as it is stored
	// Leaving says that its turn takes the whole group off it.
	Leaving bool
	// IsSkipped says that the rollout goes on without it, although its services may run.
	IsSkipped bool
}

func (n Node) is(dataNode project.DataNode) bool {
	return dataNode == project.DataNode{Node: n.Facts[project.NameLabel], Machine: n.Facts[project.MachineLabel]}
}

// A Change is all that the order depends on.
type Change struct {
	Goal    Revision
	Stable  Revision   // the last that was done
	History []Revision // all that are stored
	// Rolling says that the goal is on trial. Otherwise nodes catch up with it, or return to it.
	Rolling bool
	Nodes   []Node
	Handoff Handoff
}

// A Plan is the order of a Change, until a node has changed.
type Plan struct {
	Change
	lagging project.Set // the services of the goal that an online node still lacks
	waiting project.Set // the services that have a rival on some node
	moved   project.Set // the services that the stable revision may run on another node than the node with their data

	upgraded     project.Set // the services that give existing data another image
	irreversible project.Set // the upgraded services, and the migrations
}

// New returns the plan of a change.
func New(c Change) Plan {
	p := Plan{Change: c, moved: c.movedServices(), upgraded: c.Goal.upgrading(c.Stable)}
	p.irreversible = c.Goal.irreversible(c.Stable)
	for _, n := range c.Nodes {
		if n.Online && !n.IsSkipped {
			p.lagging |= c.Goal.assignedTo(n) &^ c.Goal.in(n.Held)
		}
		p.waiting |= c.contested(n)
	}
	if c.Rolling { // a witness has its services early, but the services that depend on them must still wait for the changes
		p.lagging |= c.Goal.withDependents(p.lagging&c.changed()) &^ c.changed() & c.witnessed()
	}
	return p
}

// Next returns what a node's next turn brings it to, or false if it has to wait for others. A node
// that Prepare has an assignment for takes that first.
func (p Plan) Next(n Node) (next project.AssignmentRef, due bool) {
	if len(n.Bar.Stop) > 0 { // any turn would end the bar, and might leave what it is for
		return n.Held, false
	}
	own := p.Goal.assignedTo(n)
	had := p.Goal.in(n.Held) & own
	whole := p.whole(n)
	if !p.Rolling {
		// Outside a rollout a node takes one turn, and only when none of the services that it would start may still run elsewhere.
		starting := own &^ had
		return whole, starting&p.waiting == 0
	}
	if arriving := p.arriving(n); arriving != 0 {
		p.lagging = 0 // a move changes none of the services that it depends on
		ready := p.ready(own, had, p.waiting|own&^p.Goal.withDependencies(arriving))
		return project.AssignmentRef{Document: p.Goal.Document, Services: ready, Partial: true}, ready&arriving != 0
	}
	if p.isWitness(n) && p.lagging&p.changed() != 0 {
		return project.AssignmentRef{Document: p.Goal.Document, Services: own, Partial: true}, had != own
	}
	// A service with new data gets a turn of its own. The failure of another would take it off the node again.
	alone := p.moved
	if !n.Online {
		alone |= p.upgraded
	}
	later := p.waiting | p.deferred(n)
	ready := p.ready(own, had, later|alone)
	if ready == had {
		startable := p.ready(own, had, later) &^ had
		ready |= startable & -startable // the first, which needs none of the others
	}
	if ready == own && !p.handsOver(n) {
		return whole, true
	}
	return project.AssignmentRef{Document: p.Goal.Document, Services: ready, Partial: true}, ready != had
}

// whole returns the assignment that a node has at the end.
func (c Change) whole(n Node) project.AssignmentRef {
	own := c.Goal.assignedTo(n)
	runsNothing := len(c.Goal.Services) > 0 && own == 0
	if runsNothing || !c.Goal.Selector.Matches(n.Facts) {
		return project.AssignmentRef{}
	}
	return project.AssignmentRef{Document: c.Goal.Document, Services: own}
}

// ready adds to what a node has each of its own services whose dependencies run, except some.
func (p Plan) ready(own, had, except project.Set) project.Set {
	ready := had
	for i, s := range p.Goal.Services {
		blocked := slices.ContainsFunc(s.After, func(name string) bool {
			other := p.Goal.index(name)
			if other < 0 {
				return false
			}
			if own.Has(other) { // the node starts them in order
				return !ready.Has(other)
			}
			return p.lagging.Has(other)
		})
		if own.Has(i) && !blocked && !except.Has(i) {
			ready |= 1 << i
		}
	}
	return ready
}

// handsOver reports whether a node has a service that may run twice, and that does not run on its new nodes yet.
func (p Plan) handsOver(n Node) bool {
	own, before := p.Goal.assignedTo(n), p.Stable.in(n.Held)
	if n.Held.IsOf(p.Goal.Document) { // an earlier turn has left its other services as they were
		before |= p.Stable.assignedTo(n)
	}
	for i, old := range p.Stable.Services {
		now := p.Goal.index(old.Name)
		moves := before.Has(i) && now >= 0 && !own.Has(now) && old.DataNode == project.DataNode{}
		if moves && p.lagging.Has(now) {
			return true
		}
	}
	return false
}
