package apps

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
)

// This file finds what the groups of a directory need consent for, and obtains that.

// A MissingConsent is a risk that somebody has to agree to.
type MissingConsent struct {
	ID          string // the same for the same risk of the group, whenever it is planned
	Group, File string
	Text        string
	summary     string // continues "this"
}

// A ConsentError lists all that a directory needs consent for. Nothing has changed then.
type ConsentError struct{ Missing []MissingConsent }

func (e *ConsentError) Error() string {
	return plan.Consent{Risk: e.Missing[0].summary}.Obtain(nil).Error()
}

func (a *DirectoryChange) consentTo(group, id, text, summary string) MissingConsent {
	return MissingConsent{ID: id, Group: group, File: a.dir.Files[group], Text: text, summary: summary}
}

func (a *DirectoryChange) need(risk MissingConsent) {
	if !hasRisk(a.risks[risk.Group], risk) {
		a.risks[risk.Group] = append(a.risks[risk.Group], risk)
	}
}

func hasRisk(all []MissingConsent, risk MissingConsent) bool {
	return slices.ContainsFunc(all, func(other MissingConsent) bool { return other.ID == risk.ID })
}

func (a *DirectoryChange) consentsOf(change *Change) (all []MissingConsent) {
	name := change.Application
	for _, risk := range change.Needing(change.facts.Intent) {
		text := risk.Text(a.client.Words, name)
		all = append(all, a.consentTo(name, text, text, plan.Summarize([]plan.Risk{risk}, name)))
	}
	return all
}

// needConsentToStartEmpty is for a new application that looks like an old one.
func (a *DirectoryChange) needConsentToStartEmpty(group string) {
	file := filepath.Join(a.request.Dir, a.dir.Files[group])
	if a.request.Checkout != "" {
		file, _ = filepath.Rel(a.request.Checkout, file) // which has the directory
	}
	for _, old := range a.dir.Formers[group] {
		rename := a.client.Words.Quote("rename", old, group, "-f", file)
		text := fmt.Sprintf("it starts empty, without the data of %s; if it is that application under a new name, %s takes the data along", old, rename)
		a.sayf("risk: %s: %s", group, text)
		a.need(a.consentTo(group, "empty beside "+old, text, fmt.Sprintf("starts %s without the data of %s", group, old)))
	}
}

// obtainConsent asks a person once for the whole directory.
func (a *DirectoryChange) obtainConsent() error {
	var missing []MissingConsent
	for _, p := range a.sections {
		missing = append(missing, a.risks[p.result.Name]...)
	}
	for _, d := range a.drafts() {
		missing = append(missing, a.risks[d.Group]...)
	}
	switch {
	case a.request.Ledger != nil:
	case len(missing) == 0, a.request.Yes:
		return nil
	case a.client.Ask != nil:
		return plan.Consent{Asks: true}.Obtain(a.client.Ask)
	case !a.request.KeepGoing:
		return &ConsentError{missing}
	}
	for _, d := range a.drafts() {
		if err := a.checkConsent(d.Group, a.risks[d.Group]); err != nil {
			result := a.resultOf(d.Group)
			result.Outcome, result.Err = Unconsented, err
		}
	}
	return nil
}

// checkConsent is for risks to which no person has said yes during this command.
func (a *DirectoryChange) checkConsent(group string, risks []MissingConsent) error {
	hasConsent := a.request.Yes || len(risks) == 0
	if a.request.Ledger != nil {
		hasConsent = a.request.Ledger.Consents(group, risks)
	}
	switch {
	case hasConsent:
		return nil
	case len(risks) == 0:
		return fmt.Errorf("%s was left as it is, because an earlier plan has had a risk", clusterfile.Describe(group))
	}
	return fmt.Errorf("%s was left as it is, because this %s; if that is what you want, add --yes", clusterfile.Describe(group), risks[0].summary)
}

// checkCommits needs consent for each group that the directory would take back to an older commit.
func (a *DirectoryChange) checkCommits(ctx context.Context) error {
	known := map[string]plan.Ancestry{a.request.Commit.ID: plan.Ancestor}
	ofDirectory := "" // how it goes back for a group that stays as it is
	for _, d := range a.dir.Unchanged {
		how, err := a.goingBack(ctx, d.Group, known, "")
		if err != nil {
			return err
		}
		if how != "" {
			a.older, ofDirectory = append(a.older, d), how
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
			a.need(a.consentTo(d.Group, "goes back", "this "+how, how))
			a.goesBack = append(a.goesBack, d.Group)
		}
	}
	a.client.sayEach("risk: ", risks.Lines())
	return nil
}

// keepLaterCommits lets the unchanged groups go back to the directory's commit only if the changed ones have consent for that.
func (a *DirectoryChange) keepLaterCommits() {
	isHeld := func(group string) bool { return a.resultOf(group).Outcome != Planned }
	if len(a.goesBack) > 0 && !slices.ContainsFunc(a.goesBack, isHeld) {
		return
	}
	for _, d := range a.older {
		d.Declaration.Commit = Commit{}
	}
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
