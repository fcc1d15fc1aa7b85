// Package coordinator is the controller that grants every disruption: the turns of the groups' rollouts, and the permits that nodes
// ask for. Packages rollout and pools make the decisions. See docs/adr/0026-group-rollouts.md and docs/adr/0260-one-permit.md.
// It runs in noded, where package agent starts it.
package coordinator

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/pools"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Election returns the election of the coordinator, with further controllers that run where it does.
func Election(log *logrus.Entry, beside ...runner.Controller) runner.Election {
	begin := func() (*keyspace.Copy, runner.Decide) {
		c := newCoordinator(log)
		return c.Copy, c.decide
	}
	own := []runner.Controller{{Name: "labels", Begin: beginLabels}, {Name: "rollouts", Begin: begin}}
	return runner.Election{Leader: keys.Coordinator, Controllers: slices.Concat(beside, own)}
}

type coordinator struct {
	*records.Cache
	source pools.Source
	log    *logrus.Entry

	settings registry.Settings
	began    time.Time

	details map[string][]stage.Details // by document
	tied    map[string]int             // by group, the revision that tieCompanions has looked at

	idle     clock.Ages[string] // of the groups that have ailments, and no turn that could end them
	ailing   clock.Ages[ailmentID]
	turns    clock.Ages[turnState]
	absences clock.Ages[pools.Absence]
}

func newCoordinator(log *logrus.Entry) *coordinator {
	c := &coordinator{Cache: records.New(), log: log, began: time.Now(), details: map[string][]stage.Details{}, tied: map[string]int{}}
	c.source = pools.Source{Nodes: c.Nodes, Live: c.Live, Groups: c.Rollouts, Progress: c.Progress}
	c.Ranges = append(c.Ranges, keys.Specs.Range())
	c.Bind(append(c.source.OwnBindings(), registry.SettingsKey.Into(&c.settings))...)
	return c
}

// decide returns the first thing that is due. A node's request comes BEFORE any turn, so a series of rollouts cannot starve it.
func (c *coordinator) decide(m runner.Moment) runner.Steps {
	if len(m.Running) > 0 { // each job is a few reads
		return runner.Steps{}
	}
	if writes := c.sweep(); len(writes) > 0 {
		return runner.Steps{Writes: writes}
	}
	if jobs := c.tieCompanions(); len(jobs) > 0 {
		return runner.Steps{Jobs: jobs}
	}
	if writes := c.updateBaselines(); len(writes) > 0 {
		return runner.Steps{Writes: writes}
	}
	cluster := c.source.Cluster()
	if writes := c.updatePermits(cluster, m.Now); len(writes) > 0 {
		return runner.Steps{Writes: writes}
	}
	readVoters := runner.Steps{Jobs: []runner.Job{c.source.ReadVoters()}}
	// A store that regains its quorum begins a term, and renews all leases. Until they can have ended, a status may be a dead node's.
	isInDoubt := len(cluster.Nodes) > 1 && m.Now.Sub(c.began) <= c.settings.LeaseTTL()+time.Second
	switch at := slices.IndexFunc(cluster.Nodes, cluster.IsAsking); {
	case at >= 0 && !c.source.HasVoters(m.Now):
		return readVoters
	case at >= 0:
		n := cluster.Nodes[at]
		r := cluster.Respond(n)
		if isInDoubt && r.IsGranted() {
			r.Refusal = &permit.Refusal{Reason: "for the cluster's new coordinator", Passes: true}
		}
		return write(keys.Permits.At(n.Name).Put(r))
	}

	state := c.StateAt(m.Now)
	if jobs := c.readDetails(state); len(jobs) > 0 {
		return runner.Steps{Jobs: jobs}
	}
	known, needsVoters := c.known(state, m.Now), false
	known.Permit = sync.OnceValue(func() permit.Facts {
		needsVoters = !c.source.HasVoters(m.Now)
		return cluster.Facts(nil)
	})
	switch step, bars, due := state.NextKnowing(known); {
	case needsVoters:
		return readVoters
	case due:
		return c.take(step, bars)
	case len(known.Harm) > 0 || c.hasDeadlines():
		return runner.Steps{Wake: time.Second}
	case slices.ContainsFunc(cluster.Nodes, cluster.LacksNames):
		return runner.Steps{Wake: pools.MaxLag}
	}
	return runner.Steps{}
}

func write(w keyspace.Write, conditions ...keyspace.Condition) runner.Steps {
	return runner.Write(runner.Txn{If: conditions, Then: []keyspace.Write{w}})
}

// hasDeadlines reports whether time alone can change a decision.
func (c *coordinator) hasDeadlines() bool {
	for name, p := range c.Progress {
		if p.Turn != nil || len(p.Failures) > 0 || c.source.Permits[name].IsGranted() {
			return true
		}
	}
	for _, r := range c.Rollouts {
		if r.Batch.Soaks {
			return true
		}
	}
	return false
}

// updatePermits ends the permits that are no longer needed, and notes which nodes share a name in DNS.
func (c *coordinator) updatePermits(cluster pools.Cluster, now time.Time) (all []runner.Txn) {
	const atOnce = 50
	c.absences.Advance(now)
	var writes []keyspace.Write
	for node, r := range cluster.Outdated(c.absences.Of) {
		w := keys.Permits.At(node).Put(r)
		if r.Request.ID == "" && len(r.Services) == 0 {
			w = keys.Permits.At(node).Delete()
		}
		writes = append(writes, w)
	}
	for some := range slices.Chunk(writes, atOnce) {
		all = append(all, runner.Txn{Then: some})
	}
	return all
}

func (c *coordinator) take(step rollout.Step, bars project.Bars) runner.Steps {
	if bars != nil {
		return c.storeBars(step.Node, bars)
	}
	if step.Node != "" {
		if turn := step.Progress.Turn; turn != nil && turn.ID == "" {
			turn.ID = rand.Text()
		}
		return write(keys.Progress.At(step.Node).Put(step.Progress))
	}
	steps, before, next := write(keys.Rollouts.At(step.Group).Put(step.Rollout)), c.Rollouts[step.Group], step.Rollout
	if before.Phase == next.Phase && before.Target.Is(next.Target) {
		return steps
	}
	steps.Writes[0].Event = outcomeOf(step.Group, next)
	steps.Stored = func() {
		c.log.WithFields(logrus.Fields{"group": step.Group, "revision": next.Target.Number, "phase": next.Phase}).Info("rollout")
	}
	return steps
}

// outcomeOf returns the event of a rollout that has ended or failed. The failure's reason is left out, because it may quote a service's output.
func outcomeOf(group string, r rollout.Rollout) events.Event {
	if r.Phase == rollout.Rolling {
		return events.Event{}
	}
	e := events.Event{Verb: "rollout", Target: "group/" + group, Result: events.OK, Detail: fmt.Sprintf("revision %d, %s", r.Target.Number, r.Phase)}
	if r.Halted() {
		e.Result = events.Failed
	}
	if r.Failure != nil {
		e.Detail += ", failed on " + r.Failure.Node
	}
	return e
}
