package apps

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// This file gives the labels and the OS of corebox.yaml what a group has: a plan, consent and an outcome of their own.

// A section is the plan for one of them.
type section struct {
	// content is a digest of what the file wants.
	content string
	// lines say what changes. Every role may read them.
	lines []string
	risks []sectionRisk
	// run is nil if the cluster has the content already.
	run func(context.Context) error

	result GroupResult
}

// A sectionRisk needs consent.
type sectionRisk struct {
	id      string // the same for the same risk, whenever it is planned
	text    string
	summary string // continues "this"
}

// planSections comes BEFORE the groups are read, so that those are planned for the labels that the nodes will have.
func (a *DirectoryChange) planSections(ctx context.Context) error {
	planners := map[string]func(context.Context) (*section, error){clusterfile.NodesSection: a.planLabels, clusterfile.OSSection: a.planOS}
	for _, name := range slices.Sorted(maps.Keys(planners)) {
		if a.dir.Faults.Has(name) {
			continue
		}
		a.subject = name
		p, err := planners[name](ctx)
		switch {
		case err != nil && (ctx.Err() != nil || a.client.groups().Err() != nil || errors.Is(err, errcode.NoStore)):
			return err
		case err != nil:
			a.dir.Faults = append(a.dir.Faults, a.dir.Refusal(name, err))
		case p != nil:
			p.result = GroupResult{Name: name, File: clusterfile.Name}
			a.sections = append(a.sections, p)
			if err := a.judgeSection(ctx, p); err != nil {
				return err
			}
		}
	}
	if !slices.ContainsFunc(a.sections, func(p *section) bool { return p.result.Name == clusterfile.NodesSection && p.result.Outcome == Planned }) {
		a.relabelled = nil
	}
	a.client.groups().Foresee(a.relabelled)
	return nil
}

// judgeSection shows a section, and gives it the outcome that it has before the change runs.
func (a *DirectoryChange) judgeSection(ctx context.Context, p *section) error {
	name, ledger := p.result.Name, a.request.Ledger
	if ledger != nil && ledger.Treat(catalog.Wanted{Group: name, File: clusterfile.Name, Content: p.content}) == catalog.Leave {
		p.result.Outcome = Left
		return nil
	}
	for _, line := range p.lines {
		a.sayf("%s: %s", name, line)
		a.note(name, line, true)
	}
	if p.run == nil {
		p.result.Outcome = Unchanged
		return nil
	}
	how, err := a.directoryGoingBack(ctx)
	if how != "" {
		p.risks = append(p.risks, sectionRisk{id: "goes back", text: "this " + how, summary: how})
	}
	for _, risk := range p.risks {
		a.sayf("risk: %s: %s", name, risk.text)
		a.need(MissingConsent{ID: risk.id, Group: name, File: clusterfile.Name, Text: risk.text, summary: risk.summary})
	}
	p.result.Outcome, a.result.Differs = Planned, true
	goesOnWithout := ledger != nil || a.request.KeepGoing && a.client.Ask == nil && !a.request.DryRun
	if missing := a.checkConsent(name, a.risks[name]); missing != nil && goesOnWithout {
		p.result.Outcome, p.result.Err = Unconsented, missing
	}
	return err
}

// directoryGoingBack says how the directory is older than the commit that one of its groups has, or returns "".
func (a *DirectoryChange) directoryGoingBack(ctx context.Context) (string, error) {
	own, err := a.client.groups().GroupsFrom(ctx, a.request.Origin)
	if err != nil {
		return "", err
	}
	known := map[string]plan.Ancestry{a.request.Commit.ID: plan.Ancestor}
	for _, group := range own {
		if how, err := a.goingBack(ctx, group, known, ""); how != "" || err != nil {
			return how, err
		}
	}
	return "", nil
}

// runSections comes BEFORE any group changes. If the labels fail, no group changes that was planned for them.
func (a *DirectoryChange) runSections(ctx context.Context) {
	a.client.groups().Foresee(nil)
	for _, p := range a.sections {
		if p.result.Outcome != Planned {
			continue
		}
		p.result.Outcome, p.result.Err = Stored, p.run(ctx)
		if p.result.Err != nil {
			p.result.Outcome = Failed
		}
		if a.request.Ledger != nil {
			a.request.Ledger.Report(p.result)
		}
		if p.result.Err == nil || p.result.Name != clusterfile.NodesSection || len(a.relabelled) == 0 {
			continue
		}
		for _, d := range a.drafts() {
			if result := a.resultOf(d.Group); result.Outcome == Planned {
				result.Outcome, result.HeldBy = Skipped, p.result.Name
			}
		}
	}
}
