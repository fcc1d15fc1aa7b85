package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file shows the plan for a directory, and finds the consents that it needs.

// maxSummary is how many lines of a summary fit on a screen, beside those about the groups.
const maxSummary = 16

// show prints what comes and goes, and then what happens to each group.
func (a *DirectoryChange) show(ctx context.Context) error {
	effects, err := a.client.groups().EffectsOf(ctx, a.drafts())
	if err != nil {
		return err
	}
	risks := a.askForLosses(ctx, &effects)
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

// checkCommits needs consent for each group that the directory would take back to an older commit.
func (a *DirectoryChange) checkCommits(ctx context.Context) error {
	known := map[string]plan.Ancestry{a.request.Commit.ID: plan.Ancestor}
	var older []catalog.Draft
	ofDirectory := "" // how it goes back for a group that stays as it is
	for _, d := range a.dir.Unchanged {
		how, err := a.goingBack(ctx, d.Group, known, "")
		if err != nil {
			return err
		}
		if how != "" {
			older, ofDirectory = append(older, d), how
		}
	}
	var risks plan.NodeSentences // which joins the names of groups as it does those of nodes
	for _, d := range a.drafts() {
		how, err := a.goingBack(ctx, d.Group, known, ofDirectory)
		if err != nil {
			return err
		}
		if how != "" {
			risks.Addf(d.Group, "this %s", how)
			a.needed = append(a.needed, a.consentTo(d.Group, "this "+how, how))
		}
	}
	a.client.sayEach("risk: ", risks.Lines())
	if len(a.needed) > 0 { // with that consent, the whole directory goes back
		return nil
	}
	for _, d := range older {
		d.Declaration.Commit = Commit{} // the group keeps the later one
	}
	return nil
}

// goingBack returns otherwise for a group that has no commit, which a later commit may have removed before the cluster ever had it.
func (a *DirectoryChange) goingBack(ctx context.Context, group string, known map[string]plan.Ancestry, otherwise string) (string, error) {
	applied, _, err := a.client.groups().Applied(ctx, group)
	switch {
	case err != nil, applied.Commit.ID == "":
		return otherwise, err
	case a.request.HidesCommit:
		return fmt.Sprintf("replaces commit %.7s, and git cannot tell whether the directory is older", applied.Commit.ID), nil
	case a.request.Commit.ID == "" && !applied.IsSuperseded:
		return fmt.Sprintf("replaces commit %.7s by a directory that has no commit, and so may be older", applied.Commit.ID), nil
	case a.request.Commit.ID == "", a.request.Ancestry == nil:
		return "", nil
	}
	if _, isKnown := known[applied.Commit.ID]; !isKnown {
		known[applied.Commit.ID], err = a.request.Ancestry(ctx, applied.Commit.ID)
		if err != nil {
			return "", fmt.Errorf("cannot compare the directory with commit %v: %w", applied.Commit, err)
		}
	}
	return a.request.Commit.GoingBack(applied.Commit, known[applied.Commit.ID]), nil
}

func (a *DirectoryChange) consentTo(group, text, summary string) MissingConsent {
	return MissingConsent{ID: group + ": " + text, Group: group, File: a.dir.Files[group], Text: text, summary: summary}
}

// planSteps shows the plan of each group. It fails for a refusal that no earlier step can remove the cause of.
func (a *DirectoryChange) planSteps(ctx context.Context) error {
	var earlier []catalog.Draft
	var refusals []error
	for _, d := range a.drafts() {
		followsOthers := len(d.Together) > 0 || slices.ContainsFunc(earlier, func(other catalog.Draft) bool {
			return other.Selector.Overlaps(d.Selector) || slices.Contains(d.After, other.Group)
		})
		change, err := a.planDraft(ctx, d, followsOthers)
		if err == nil {
			err = a.client.Show(change)
			a.needed = append(a.needed, a.consentsOf(change)...)
		}
		switch {
		case err == nil && len(earlier) == 0:
			a.first = change
		case err == nil:
		case ctx.Err() != nil, a.client.groups().Err() != nil:
			return err
		case followsOthers && len(d.Together) == 0:
			a.client.Warn(fmt.Sprintf("%v; it is planned again after the groups before it", groupError(d.Group, err)))
		case !a.request.KeepGoing:
			_ = a.fail(d.Group, err) // the refusal has its file too
			return a.dir.Refusal(d.Group, err)
		case a.request.DryRun:
			refusals = append(refusals, a.fail(d.Group, err))
		}
		earlier = append(earlier, d)
	}
	return errors.Join(refusals...)
}

func (a *DirectoryChange) planDraft(ctx context.Context, d catalog.Draft, followsOthers bool) (*Change, error) {
	r := a.request
	handsOver := slices.ContainsFunc(a.drafts(), func(other catalog.Draft) bool { return slices.Contains(other.After, d.Group) })
	a.client.reader().Declare(d)
	return a.client.Plan(ctx, plan.Intent{
		Verb: plan.Apply, Application: d.Group, Overrides: d.Consents, FollowsOthers: followsOthers,
		DryRun: r.DryRun, NoBackup: r.NoBackup, NoWait: r.NoWait && !handsOver,
	})
}

func (a *DirectoryChange) consentsOf(change *Change) (all []MissingConsent) {
	name := change.Application
	for _, risk := range change.Needing(change.facts.Intent) {
		all = append(all, a.consentTo(name, risk.Text(a.client.Words, name), plan.Summarize([]plan.Risk{risk}, name)))
	}
	return all
}

// notAgreed returns those of some consents that the request does not give.
func (a *DirectoryChange) notAgreed(consents []MissingConsent) []MissingConsent {
	return slices.DeleteFunc(slices.Clone(consents), func(c MissingConsent) bool {
		return a.request.Yes || slices.Contains(a.request.Agreed, c.ID)
	})
}

// obtainConsent asks once for the whole directory.
func (a *DirectoryChange) obtainConsent() error {
	missing := a.notAgreed(slices.Concat(a.needed, a.lockouts))
	switch {
	case len(missing) == 0:
		return nil
	case a.client.Ask == nil:
		return &ConsentError{missing}
	}
	return plan.Consent{Asks: true}.Obtain(a.client.Ask)
}
