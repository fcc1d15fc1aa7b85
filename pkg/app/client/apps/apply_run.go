package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file carries out the plan for a directory.

// A course is what has gone wrong so far.
type course struct {
	failures []error
	// hasFailed says that a rollout has failed, as opposed to finding no node that is up.
	hasFailed bool
	isPaused  bool
	left      []string // the groups whose steps were not taken
}

// Run takes the steps of a change from ProposeDirectory, follows the rollouts that an earlier command has left going,
// and repairs drift. For a dry run it only shows the drift.
func (a *DirectoryChange) Run(ctx context.Context) (ApplyResult, error) {
	for _, d := range a.dir.Unchanged {
		a.client.runner().WarnOfNodes(ctx, d.Group)
	}
	if a.request.DryRun {
		a.findDrift(ctx)
		a.result.Differs = a.result.Differs || len(a.dir.Steps)+len(a.result.Drifted) > 0
		return a.result, nil
	}
	if err := a.client.runner().MarkApplied(ctx, a.client.groups(), a.dir.Unchanged); err != nil {
		return a.result, err
	}
	var c course
	for _, step := range a.dir.Steps {
		a.take(ctx, &c, step)
	}
	if ctx.Err() == nil && (!c.hasFailed || a.request.KeepGoing) {
		a.resumeUnchanged(ctx, &c)
		a.repairDrift(ctx, &c)
	}
	err := cmp.Or(errors.Join(c.failures...), ctx.Err())
	if len(c.left) == 0 {
		return a.result, err
	}
	left := "these groups were left as they are: " + strings.Join(c.left, " ")
	if err == nil {
		a.client.Warn("because of a pause, " + left)
		return a.result, nil
	}
	return a.result, fmt.Errorf("%w; %s", err, left)
}

func (a *DirectoryChange) take(ctx context.Context, c *course, step []catalog.Draft) {
	deletes := slices.ContainsFunc(step, func(d catalog.Draft) bool { return d.Text == nil })
	mayLackSuccessor := deletes && (c.hasFailed || c.isPaused)
	lacksName := slices.ContainsFunc(step[0].After, func(giver string) bool {
		return !slices.Contains([]Outcome{RolledOut, Deleted}, a.resultOf(giver).Outcome)
	})
	if ctx.Err() != nil || c.hasFailed && !a.request.KeepGoing || mayLackSuccessor || lacksName {
		for _, d := range step {
			a.resultOf(d.Group).Outcome = Skipped
			c.left = append(c.left, d.Group)
		}
		return
	}
	if len(step) > 1 {
		a.takeTogether(ctx, c, step)
		return
	}
	d := step[0]
	change, err := a.planAgain(ctx, d)
	if err != nil {
		c.failures, c.hasFailed = append(c.failures, a.fail(d.Group, err)), true
		return
	}
	err = a.client.Run(ctx, change)
	a.conclude(ctx, c, d.Group, outcomeOf(d, change.facts.Intent.NoWait), err)
}

func outcomeOf(d catalog.Draft, noWait bool) Outcome {
	switch {
	case noWait:
		return Stored
	case d.Text == nil:
		return Deleted
	}
	return RolledOut
}

// planAgain returns the plan of a group now that the groups before it have changed. It fails if that needs a further consent.
func (a *DirectoryChange) planAgain(ctx context.Context, d catalog.Draft) (change *Change, err error) {
	change = a.first
	if change == nil || change.Application != d.Group {
		d.After = nil
		change, err = a.planDraft(ctx, d, false)
		if err != nil {
			return nil, err
		}
	}
	if change.Refusal != nil {
		return nil, change.Refusal
	}
	for _, consent := range a.notAgreed(a.consentsOf(change)) {
		if !slices.Contains(a.needed, consent) {
			return nil, fmt.Errorf("it was left as it is, because now it also %s; run the command again for the present plan", consent.summary)
		}
	}
	change.isConsented = true
	return change, nil
}

func (a *DirectoryChange) takeTogether(ctx context.Context, c *course, step []catalog.Draft) {
	r := a.client.runner()
	if err := r.StoreTogether(ctx, step); err != nil {
		for _, d := range step[1:] {
			_ = a.fail(d.Group, err) // one error is enough
		}
		c.failures, c.hasFailed = append(c.failures, a.fail(step[0].Group, err)), true
		return
	}
	for _, d := range step {
		var err error
		if !a.request.NoWait {
			err = r.Follow(ctx, d.Group, d.Number)
		}
		a.conclude(ctx, c, d.Group, outcomeOf(d, a.request.NoWait), err)
	}
}

// conclude records how the rollout of a group has ended. One that only waits for an operator or for a node holds up no other.
func (a *DirectoryChange) conclude(ctx context.Context, c *course, group string, success Outcome, err error) {
	result := a.resultOf(group)
	if err == nil {
		result.Outcome = success
		return
	}
	s := a.statusOf(ctx, group)
	isStored := s.Target.Number == result.Revision && !s.HasFailed()
	_, selected := s.Count()
	lacksNode := isStored && s.Problem != "" && s.Settled()
	isForLaterNodes := lacksNode && selected == 0 && len(s.Target.Services) == 0
	if isStored && s.IsStopped() || isForLaterNodes {
		result.Outcome = Waiting
		if s.IsStopped() {
			result.Outcome, c.isPaused = Paused, true
		}
		a.client.Warn(err.Error())
		return
	}
	c.failures = append(c.failures, a.fail(group, err))
	c.hasFailed = c.hasFailed || !lacksNode
}

// statusOf returns the zero value if the store does not respond.
func (a *DirectoryChange) statusOf(ctx context.Context, group string) rollout.Status {
	m, err := records.Load(ctx, a.client.Store, false)
	if err != nil {
		return rollout.Status{}
	}
	return m.State().Status(group)
}

// resumeUnchanged comes after the steps, so that a rollout which an earlier command has left going holds up no other.
func (a *DirectoryChange) resumeUnchanged(ctx context.Context, c *course) {
	if a.request.NoWait {
		return
	}
	for _, d := range a.dir.Unchanged {
		a.conclude(ctx, c, d.Group, Unchanged, a.client.runner().Resume(ctx, d.Group))
	}
}

func (a *DirectoryChange) findDrift(ctx context.Context) DriftReport {
	var declared []string
	for _, g := range a.result.Groups {
		if g.File != "" && g.Outcome != Failed && g.Outcome != Skipped {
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

func (a *DirectoryChange) repairDrift(ctx context.Context, c *course) {
	report := a.findDrift(ctx)
	for _, group := range a.result.Drifted {
		switch {
		case !report.IsRepairable(group):
			a.sayf("%s: not repaired, because those nodes are held back", group)
		case !a.statusOf(ctx, group).Settled():
			a.sayf("%s: not repaired, because its rollout has not ended", group)
		default:
			if err := a.repair(ctx, group, report); err != nil {
				c.failures = append(c.failures, a.fail(group, err))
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
