package apps

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Show prints a plan, and returns its refusal. Outside a dry run, nodectl prints only the risks and what leads to them, and
// a deploy leaves out the services that stay as they are.
func (c *Client) Show(change *Change) error {
	found, note := change.facts, change.Revision.Note
	isFull := !c.Words.OfNodectl || found.Intent.DryRun
	isPlainDeploy := found.Intent.Verb == plan.Deploy && !found.Intent.DryRun && !c.Words.OfNodectl
	if isPlainDeploy {
		change = change.withoutKept()
	}
	changesNothing := isPlainDeploy && len(change.Services) == 0
	if changesNothing {
		note = "no service changes"
	}
	if !c.Words.OfNodectl {
		c.Say("application: " + strings.TrimSuffix(change.Application+"; "+note, "; "))
	}
	isInDiffOfDirectory := found.Intent.Verb == plan.Apply && len(change.Services) == 0
	if isFull && found.IsRevision && !changesNothing && !isInDiffOfDirectory && c.Table != nil {
		if err := c.Table(change); err != nil {
			return err
		}
	}
	for _, s := range change.Services {
		if len(s.Data) > 0 && found.IsRevision && !c.Words.OfNodectl && !change.IsBrief {
			c.Say(fmt.Sprintf("data of %s: %s", s.Name, strings.Join(s.Data, ", ")))
		}
	}
	if !c.Words.OfNodectl {
		c.showUnsaved(change)
	}
	c.sayEach("", found.Notes)
	c.warnOfFollowed(change)
	c.warnEach(plan.Sentences(change.Lines, func(line plan.Line) bool { return line.Step == nil && !line.Fatal && !line.IsRisk }))
	isShown := func(line plan.Line) bool {
		if line.Step == nil || change.IsBrief { // whose risks say what cannot be undone
			return false
		}
		isWorthALine := line.Step.Action != project.Keep || c.Words.OfNodectl
		return isFull && isWorthALine || line.Step.Irreversible != ""
	}
	c.sayEach("", plan.Sentences(change.Lines, isShown))
	if change.Refusal == nil {
		c.showSteps(change)
	}
	return change.Refusal
}

// sayEach prints each line after a prefix.
func (c *Client) sayEach(prefix string, lines []string) {
	for _, line := range lines {
		c.Say(prefix + line)
	}
}

func (c *Client) warnEach(lines []string) {
	for _, line := range lines {
		c.Warn(line)
	}
}

// withoutKept returns a copy that lacks the services which neither the revision nor a node would change.
func (change *Change) withoutKept() *Change {
	brief := *change
	brief.Services = slices.DeleteFunc(slices.Clone(change.Services), func(s plan.ServicePlan) bool {
		isTouched := slices.ContainsFunc(change.Lines, func(line plan.Line) bool {
			return line.Service == s.Name && (line.Fatal || line.Step != nil && line.Step.Action != project.Keep)
		})
		return len(s.Changes) == 0 && !isTouched
	})
	return &brief
}

// showUnsaved names the data of a deploy that no backup will have, unless the project has chosen that.
func (c *Client) showUnsaved(change *Change) {
	found := change.facts
	if found.Intent.Verb != plan.Deploy {
		return
	}
	if len(c.groups().Unpaid(change.Application)) > 0 { // a backup has it, and the recovery has yet to store the destination
		return
	}
	if names := c.groups().AwaitingDestination(found.Project); len(names) > 0 {
		c.Say(fmt.Sprintf("no backup has %s; %s saves the data of all applications", strings.Join(names, ", "), c.Words.Quote("backups", "", "DESTINATION")))
	}
}

// ShowWarnings prints only the warnings of the nodes, for a caller that prints no findings as text.
func (c *Client) ShowWarnings(change *Change) {
	c.warnEach(plan.Sentences(change.Lines, func(line plan.Line) bool { return line.Step == nil && !line.Fatal }))
}

func (c *Client) showSteps(change *Change) {
	for _, step := range change.Steps {
		if text := step.Text(); text != "" {
			c.Say(change.Application + ": " + text)
		}
	}
	subject := ""
	if change.facts.Intent.Verb == plan.Apply { // which shows several applications
		subject = change.Application + ": "
	}
	c.showFindings(subject, change.Plan)
}

// showFindings prints the risks last, next to the question.
func (c *Client) showFindings(subject string, p plan.Plan) {
	c.sayEach("note: "+subject, p.NoteTexts(c.Words))
	c.sayEach("risk: "+subject, p.RiskTexts(c.Words))
}
