package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file shows the plan for a directory.

// maxSummary is how many lines of a summary fit on a screen, beside those about the groups.
const maxSummary = 16

// show prints what comes and goes, and then what happens to each group.
func (a *DirectoryChange) show(ctx context.Context) error {
	effects, err := a.client.groups().EffectsOf(ctx, a.drafts())
	if err != nil {
		return err
	}
	risks := a.findLockouts(ctx, &effects)
	lines := effects.Lines()
	if left := len(lines) - maxSummary; left > 1 && !a.request.DryRun {
		lines = append(lines[:maxSummary], fmt.Sprintf("and %d more, which --dry-run lists", left))
	}
	a.client.sayEach("", lines)
	a.client.sayEach("risk: ", risks)
	for _, d := range a.drafts() {
		a.showDraft(ctx, d)
	}
	a.showOthers()
	if !a.request.DryRun || a.request.Diff == nil {
		return nil
	}
	for _, files := range effects.Files {
		if err := a.request.Diff(files); err != nil {
			return err
		}
	}
	return nil
}

func (a *DirectoryChange) showDraft(ctx context.Context, d catalog.Draft) {
	groups := a.client.groups()
	if a.request.DryRun {
		a.sayf("%s: %s", d.Group, describeDraft(d.Revision, groups.ChangesOnlyOptions(d)))
	}
	if len(d.Together) > 0 && d.Group < d.Together[0] {
		a.sayf("%s: changes together with %s, in one step on each node", d.Group, rollout.Some(d.Together))
	}
	if d.Text == nil {
		return
	}
	now := groups.InEffect(d.Group)
	applied, isOwned, _ := groups.Applied(ctx, d.Group) // ReadDirectory has read the record
	switch {
	case now.Digest == "":
	case !isOwned:
		a.sayf("%s: taken over from revision %d by %s", d.Group, now.Number, now.Author)
	case applied.Origin != a.request.Origin:
		a.sayf("%s: taken over from the directory %q", d.Group, applied.Origin)
	}
	for _, old := range slices.Backward(groups.Groups[d.Group].Revisions) {
		if old.Digest == d.Digest && old.Digest != now.Digest && groups.WasDone(d.Group, old) {
			a.sayf("%s: returns to the config of the earlier revision %d", d.Group, old.Number)
			break
		}
	}
	if len(d.Strategy.Hold) > 0 {
		a.sayf("%s: held back: %s", d.Group, rollout.Some(d.Strategy.Hold))
	}
	isHeld := func(node string) bool { return slices.Contains(d.Strategy.Hold, node) }
	if released := slices.DeleteFunc(slices.Clone(groups.Groups[d.Group].Latest().Strategy.Hold), isHeld); len(released) > 0 {
		a.sayf("%s: no longer held back: %s", d.Group, rollout.Some(released))
	}
}

func describeDraft(r rollout.Revision, changesOnlyOptions bool) string {
	options := fmt.Sprintf("%v; timeout %v; settle %v", r.Strategy, r.Timeout, r.Settle)
	switch {
	case r.Digest == "":
		return "would be deleted"
	case changesOnlyOptions:
		return "would get other options: " + options
	case len(r.Selector) == 0:
		return fmt.Sprintf("would get revision %d; selector (all); %s", r.Number, options)
	}
	return fmt.Sprintf("would get revision %d; selector %s; %s", r.Number, r.Selector, options)
}

// showOthers prints the groups that get no revision. Many that are unchanged share a line, to keep the changes on the screen.
func (a *DirectoryChange) showOthers() {
	const maxListed = 5
	state, quiet := a.client.groups().State(), []string{}
	for _, d := range a.dir.Unchanged {
		s := state.Status(d.Group)
		isUnderWay := !s.Settled() || s.Target.Number != a.resultOf(d.Group).Revision
		a.result.Differs = a.result.Differs || isUnderWay
		if isUnderWay || s.HasPause || len(s.With(rollout.HeldBack)) > 0 {
			a.sayf("%s: unchanged; %s", d.Group, s.Summary())
		} else {
			quiet = append(quiet, d.Group)
		}
	}
	if len(quiet) > maxListed {
		a.sayf("%d groups are unchanged", len(quiet))
		quiet = nil
	}
	for _, name := range quiet {
		a.sayf("%s: unchanged", name)
	}
	for _, name := range slices.Sorted(maps.Keys(a.dir.Unseen)) {
		a.sayf("%s: its files are valid; only an operator can compare it, because it takes variables from %s", name, rollout.Some(a.dir.Unseen[name]))
		a.result.Differs = true
	}
	for _, name := range a.dir.Extra {
		a.sayf("%s: not in the directory; --prune deletes it", name)
	}
	if !a.request.Prune || a.request.PruneOnly != nil {
		return
	}
	if len(a.dir.Foreign) > 0 {
		a.sayf("not deleted, because they are not from a directory: %s", rollout.Some(a.dir.Foreign))
	}
	for _, origin := range slices.Sorted(maps.Keys(a.dir.OfOthers)) {
		a.sayf("not deleted, because they are from the directory %q: %s", origin, rollout.Some(a.dir.OfOthers[origin]))
	}
}

// planSteps shows the plan of each group. It refuses a group unless an earlier step may remove the cause.
func (a *DirectoryChange) planSteps(ctx context.Context) error {
	defer func() { a.subject = "" }()
	var earlier []catalog.Draft
	for _, d := range a.drafts() {
		a.subject = d.Group
		if claim := a.client.groups().Claims[d.Group]; claim.ID != "" && a.request.Ledger != nil { // a plan would wait for hours
			result := a.resultOf(d.Group)
			result.Outcome, result.Err = Failed, errors.New(a.client.groups().DescribeClaim(d.Group))
			continue
		}
		if a.awaitsLabels(d) {
			result := a.resultOf(d.Group)
			result.Outcome, result.HeldBy = Skipped, clusterfile.NodesSection
			continue
		}
		followsOthers := len(d.Together) > 0 || slices.ContainsFunc(earlier, func(other catalog.Draft) bool { return mayMeet(d, other) })
		change, err := a.planDraft(ctx, a.client, d, followsOthers)
		if err == nil {
			err = a.client.Show(change)
		}
		switch {
		case err == nil:
			a.takePlan(change)
		case ctx.Err() != nil, a.client.groups().Err() != nil:
			return err
		case followsOthers && len(d.Together) == 0:
			a.warn(fmt.Sprintf("%v; it is planned again after the groups before it", groupError(d.Group, err)))
		default:
			a.dir.Faults = append(a.dir.Faults, a.dir.Refusal(d.Group, err))
			result := a.resultOf(d.Group)
			result.Outcome, result.Err = Refused, a.dir.Refusal(d.Group, err)
			continue
		}
		a.needConsentToStartEmpty(d.Group)
		earlier = append(earlier, d)
	}
	return nil
}

// mayMeet reports whether an earlier draft can change what the plan for a later one finds.
func mayMeet(later, earlier catalog.Draft) bool {
	return earlier.Selector.Overlaps(later.Selector) || slices.Contains(later.After, earlier.Group)
}

func (a *DirectoryChange) takePlan(change *Change) {
	group := change.Application
	a.plans[group] = change
	for _, risk := range a.consentsOf(change) {
		a.need(risk)
	}
	for _, line := range change.NoteTexts(a.client.Words) {
		a.note(group, line, true)
	}
}

func (a *DirectoryChange) planDraft(ctx context.Context, c *Client, d catalog.Draft, followsOthers bool) (*Change, error) {
	r, all := a.request, slices.Concat(a.dir.Steps...)
	if err := a.checkLateNodes(c.groups(), d); err != nil {
		return nil, err
	}
	handsOver := slices.ContainsFunc(all, func(other catalog.Draft) bool { return slices.Contains(other.After, d.Group) })
	c.reader().Declare(d)
	change, err := c.Plan(ctx, plan.Intent{
		Verb: plan.Apply, Application: d.Group, Overrides: d.Consents, FollowsOthers: followsOthers,
		DryRun: r.DryRun, NoBackup: r.NoBackup, NoWait: r.NoWait && !handsOver,
	})
	if err != nil {
		return nil, err
	}
	for at, risk := range change.Risks {
		takes := func(other catalog.Draft) bool {
			return slices.ContainsFunc(other.Routes, func(route project.Route) bool { return route.Host == risk.Object })
		}
		if taker, isTaken := lists.Find(all, takes); isTaken && risk.Kind == plan.DomainGoes {
			change.Risks[at].Detail = taker.Group
		}
	}
	return change, nil
}
