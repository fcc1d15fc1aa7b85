package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	clusterevents "github.com/corebox-os/corebox/pkg/cluster/events"
)

// This file carries out the plan for a directory.

// maxWatchers bounds how many rollouts of configs are watched at a time, because each watch has a copy of the whole cluster.
const maxWatchers = 8

// A course is a directory under way. Each group has a Client of its own, so that it waits for no other.
type course struct {
	*DirectoryChange
	ended map[string]chan struct{} // by group; closed once it has its outcome
	// storing is held from a group's plan until its revision is stored, so that the next plan knows of that revision.
	storing  chan struct{}
	watchers chan struct{}
	running  sync.WaitGroup
}

// Run takes the steps of a change from ProposeDirectory, follows the rollouts that an earlier command has left going,
// and repairs drift. For a dry run it only shows the drift.
func (a *DirectoryChange) Run(ctx context.Context) (ApplyResult, error) {
	a.client.runner().WarnOfNodes(ctx, namesOf(a.dir.Unchanged)...)
	if a.request.DryRun {
		a.findDrift(ctx)
		a.result.Differs = a.result.Differs || len(a.dir.Steps)+len(a.result.Drifted) > 0
		return a.Result(), nil
	}
	a.runSections(ctx)
	a.keepLaterCommits()
	if err := a.client.runner().MarkApplied(ctx, a.client.groups(), a.dir.Unchanged); err != nil {
		return a.Result(), err
	}
	c := &course{DirectoryChange: a, ended: map[string]chan struct{}{}, storing: make(chan struct{}, 1), watchers: make(chan struct{}, maxWatchers)}
	tasks := a.tasks(ctx)
	for _, g := range a.result.Groups {
		c.ended[g.Name] = make(chan struct{})
		if g.Outcome != Planned && g.Outcome != Unchanged {
			close(c.ended[g.Name])
		}
	}
	c.storeSecrets(ctx)
	for _, d := range a.dir.Unchanged {
		c.resume(ctx, d.Group)
	}
	for _, t := range tasks {
		c.start(ctx, t)
	}
	c.running.Wait()
	if err := a.client.groups().DeleteUnusedSecrets(ctx, a.client.Store); err != nil {
		a.warn(err.Error())
	}
	if ctx.Err() == nil && !c.mustStop() {
		a.repairDrift(ctx)
	}
	return a.Result(), a.failure(ctx)
}

// failure joins those of all groups.
func (a *DirectoryChange) failure(ctx context.Context) error {
	var failures []error
	var left []string
	for _, g := range a.Result().Groups {
		switch g.Outcome {
		case Failed:
			failures = append(failures, groupError(g.Name, g.Err))
		case Refused, Unconsented:
			failures = append(failures, g.Err)
		case Skipped:
			left = append(left, g.Name)
		}
	}
	err := cmp.Or(errors.Join(failures...), ctx.Err())
	if len(left) == 0 {
		return err
	}
	sentence := "these groups were left as they are: " + strings.Join(left, " ")
	if err == nil {
		a.warn("because of a pause, " + sentence)
		return nil
	}
	return fmt.Errorf("%w; %s", err, sentence)
}

func (c *course) outcomeOf(group string) Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resultOf(group).Outcome
}

// storeSecrets comes BEFORE the revisions that name them.
func (c *course) storeSecrets(ctx context.Context) {
	for _, d := range slices.Concat(c.dir.Unchanged, c.drafts()) {
		if outcome := c.outcomeOf(d.Group); outcome != Planned && outcome != Unchanged {
			continue
		}
		if err := c.client.groups().StoreSecrets(ctx, c.client.Store, d); err != nil {
			c.end(d.Group, GroupResult{Outcome: Failed, Err: err})
		}
	}
}

// mustStop reports whether a failure keeps the steps from starting that have not started yet. One that only lacks a node does not.
func (c *course) mustStop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.request.KeepGoing && slices.ContainsFunc(c.result.Groups, func(g GroupResult) bool { return g.HasHalted || g.Outcome == Refused })
}

// end gives a group its outcome, unless it has one. Only the fields about that count.
func (c *course) end(group string, ending GroupResult) {
	c.mu.Lock()
	result := c.resultOf(group)
	if result.Outcome != Planned && result.Outcome != Unchanged {
		c.mu.Unlock()
		return
	}
	ending.Name, ending.File, ending.Revision, ending.Digest = group, result.File, result.Revision, result.Digest
	*result = ending
	c.mu.Unlock()
	if c.request.Ledger != nil {
		c.request.Ledger.Report(ending)
	}
	close(c.ended[group])
}

func (c *course) endAll(step []catalog.Draft, ending GroupResult) {
	for _, d := range step {
		c.end(d.Group, ending)
	}
}

// clientFor returns a Client that shares nothing with the others which a goroutine could change.
func (c *course) clientFor(group string) *Client {
	fork := *c.client
	fork.steps, fork.Warn = run.Runner{}, func(line string) { c.warnOf(group, line) }
	if c.request.Ledger != nil {
		fork.Author = c.request.Ledger.AuthorOf(group)
	}
	fork.reader().Catalog = c.client.groups().ForkWith(group)
	fork.groups().Warn, fork.steps.StopsAtPause = fork.Warn, true
	return &fork
}

// start returns when a task's revision is stored, unless the task has to wait. So the revisions keep the order of the steps.
func (c *course) start(ctx context.Context, t task) {
	client, waitsFor := c.clientFor(t.step[0].Group), slices.Concat(t.needs, t.follows)
	if c.request.Ledger != nil {
		ctx = clusterevents.With(ctx, clusterevents.Event{Author: client.Author})
	}
	if len(waitsFor) == 0 {
		c.storing <- struct{}{}
	}
	c.running.Go(func() {
		defer client.Close()
		for _, group := range waitsFor {
			<-c.ended[group] // which an interrupt brings about too
		}
		if len(waitsFor) > 0 {
			c.storing <- struct{}{}
		}
		release := sync.OnceFunc(func() { <-c.storing })
		defer release()
		if holder, isHeld := c.holderOf(t); isHeld || ctx.Err() != nil || c.mustStop() {
			c.endAll(t.step, GroupResult{Outcome: Skipped, HeldBy: holder})
			return
		}
		c.take(ctx, client, t.step, release)
	})
}

// holderOf returns a group of the step that may not change, or one that the step needs and that has not succeeded.
func (c *course) holderOf(t task) (group string, isHeld bool) {
	if held, isHeld := lists.Find(namesOf(t.step), func(group string) bool { return c.outcomeOf(group) != Planned }); isHeld {
		return held, true
	}
	return lists.Find(t.needs, func(group string) bool {
		return !slices.Contains([]Outcome{RolledOut, Deleted, Stored, Waiting, Unchanged}, c.outcomeOf(group))
	})
}

// take calls release once the step is stored, or has begun something long.
func (c *course) take(ctx context.Context, client *Client, step []catalog.Draft, release func()) {
	if len(step) > 1 {
		step = slices.Clone(step)
		for at := range step {
			step[at].Unchecked = c.uncheckedOf(step[at].Group)
		}
		c.followStored(ctx, client, step, client.runner().StoreTogether(ctx, step), release)
		return
	}
	d := step[0]
	change, ending := c.planAgain(ctx, client, d)
	if change == nil {
		c.end(d.Group, ending)
		return
	}
	change.isConsented = true
	if len(change.facts.Now.Services)+len(d.Services) == 0 {
		change.facts.Intent.NoWait, change.facts.Project.Draft.Unchecked = true, c.uncheckedOf(d.Group)
		c.followStored(ctx, client, step, client.Run(ctx, change), release)
		return
	}
	client.steps.Stored = func(group string) {
		if group == d.Group {
			release()
		}
	}
	if slices.ContainsFunc(change.Steps, func(s plan.Step) bool { return s.Action == plan.SaveFirst }) {
		release()
	}
	err := client.Run(ctx, change)
	c.conclude(ctx, client, d.Group, successOf(d, change.facts.Intent.NoWait), err)
}

// followStored is for configs. err is the failure to store them.
func (c *course) followStored(ctx context.Context, client *Client, step []catalog.Draft, err error, release func()) {
	client.reader().Catalog = nil // many steps may wait here, and only the advice on a failure needs it
	release()
	if err != nil {
		c.endAll(step, GroupResult{Outcome: Failed, Err: err})
		return
	}
	c.watchers <- struct{}{}
	defer func() { <-c.watchers }()
	for _, d := range step {
		var err error
		if !c.request.NoWait {
			err = client.runner().Follow(ctx, d.Group, c.revisionOf(d.Group))
		}
		c.conclude(ctx, client, d.Group, successOf(d, c.request.NoWait), err)
	}
}

func (c *course) revisionOf(group string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resultOf(group).Revision
}

func successOf(d catalog.Draft, noWait bool) Outcome {
	switch {
	case noWait:
		return Stored
	case d.Text == nil:
		return Deleted
	}
	return RolledOut
}

// planAgain returns the plan of a group now that others have changed, or else why it may not run.
// A node checks a config in its turn, so the first plan of a config holds.
func (c *course) planAgain(ctx context.Context, client *Client, d catalog.Draft) (*Change, GroupResult) {
	first := c.plans[d.Group]
	if first != nil && (len(first.facts.Now.Services)+len(d.Services) == 0 || len(c.dir.Steps) == 1) {
		return first, GroupResult{}
	}
	d.After = nil
	change, err := c.planDraft(ctx, client, d, false)
	if err == nil {
		err = change.Refusal
	}
	if err != nil {
		return nil, GroupResult{Outcome: Refused, Err: c.dir.Refusal(d.Group, err)}
	}
	further := slices.DeleteFunc(c.consentsOf(change), func(risk MissingConsent) bool { return hasRisk(c.risks[d.Group], risk) })
	if err := c.checkConsent(d.Group, further); err != nil {
		return nil, GroupResult{Outcome: Unconsented, Err: err}
	}
	return change, GroupResult{}
}

// conclude records how the rollout of a group has ended.
func (c *course) conclude(ctx context.Context, client *Client, group string, success Outcome, err error) {
	if err == nil {
		c.end(group, GroupResult{Outcome: success})
		return
	}
	now := c.readGroups(ctx)
	s := now.State().Status(group)
	isOurs := s.Target.Number == c.revisionOf(group)
	_, selected := s.Count()
	isForLaterNodes := s.Problem != "" && s.Settled() && selected == 0 && len(s.Target.Services) == 0
	switch {
	case !isOurs, s.HasFailed():
		if isOurs && s.Failure != nil && c.request.Ledger != nil { // a command has printed it
			err = fmt.Errorf("%w; %s", err, s.Failure.Reason)
		}
		c.end(group, GroupResult{Outcome: Failed, Err: err, HasHalted: isOurs && !now.LacksConsent(group)})
	case s.IsStopped():
		c.warn(err.Error())
		c.end(group, GroupResult{Outcome: Paused})
	case isForLaterNodes:
		client.Warn(err.Error())
		c.end(group, GroupResult{Outcome: Waiting})
	default:
		c.end(group, GroupResult{Outcome: Failed, Err: err})
	}
}

// readGroups returns none if the store does not respond.
func (a *DirectoryChange) readGroups(ctx context.Context) *records.Cache {
	m, err := records.Load(ctx, a.client.Store, false)
	if err != nil {
		return records.New()
	}
	return m
}

// resume follows an unchanged group's rollout, and has the nodes start what does not run. It asks the store nothing about one that has ended.
func (c *course) resume(ctx context.Context, group string) {
	groups := c.client.groups()
	if c.request.NoWait || run.HasEnded(groups, group) && len(groups.InEffect(group).Services) == 0 {
		c.end(group, GroupResult{Outcome: Unchanged})
		return
	}
	client := c.clientFor(group)
	c.running.Go(func() {
		defer client.Close()
		c.watchers <- struct{}{}
		defer func() { <-c.watchers }()
		c.conclude(ctx, client, group, Unchanged, client.runner().Resume(ctx, group))
	})
}

func (a *DirectoryChange) findDrift(ctx context.Context) DriftReport {
	var declared []string
	for _, g := range a.result.Groups {
		if g.File != "" && slices.Contains([]Outcome{Unchanged, Planned, Stored, RolledOut, Waiting, Paused}, g.Outcome) {
			declared = append(declared, g.Name)
		}
	}
	if len(declared) == 0 {
		return DriftReport{}
	}
	report := a.client.ReadDrift(ctx, declared...)
	a.result.Drifted = a.client.ShowDrift(report, declared...)
	return report
}

func (a *DirectoryChange) repairDrift(ctx context.Context) {
	report := a.findDrift(ctx)
	for _, group := range a.result.Drifted {
		switch {
		case !report.IsRepairable(group):
			a.sayf("%s: not repaired, because those nodes are held back", group)
		case !a.readGroups(ctx).State().Status(group).Settled():
			a.sayf("%s: not repaired, because its rollout has not ended", group)
		default:
			if err := a.repair(ctx, group, report); err != nil {
				result := a.resultOf(group)
				result.Outcome, result.Err = Failed, err
			}
		}
	}
}

func (a *DirectoryChange) repair(ctx context.Context, group string, report DriftReport) error {
	a.sayf("%s: repairing; each node keeps a copy of what that overwrites in /var/lib/corebox/replaced", group)
	if a.request.NoWait {
		_, failures := a.client.askForRepair(ctx, group, report)
		if lines := failures.Lines(); len(lines) > 0 {
			return plan.Listing("cannot repair all drift", lines)
		}
		return nil
	}
	if err := a.client.RepairDrift(ctx, group, report); err != nil {
		return err
	}
	a.sayf("%s: repaired", group)
	return nil
}
