//go:build !client

package gitsync

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what the end of a try means, and which part of that everybody may read.

// maxDetails bounds an error, in characters.
const maxDetails = 4000

// A Verdict is how a try has ended. Only Details may quote a config.
type Verdict struct {
	Outcome gitsource.Outcome
	File    string
	Line    int
	Reason  string
	Details gitsource.Details
}

// unlessEnded makes a delay a failure, if another try would do harm.
func (v Verdict) unlessEnded(a gitsource.Attempt, state rollout.State) Verdict {
	group, reason := whyEnded(a, state)
	if v.Outcome != gitsource.Delayed || group == "" {
		return v
	}
	v.Outcome, v.File, v.Reason = gitsource.Failed, a.Files[group], reason
	if v.Details.Error == "" {
		v.Details.Error = fmt.Sprintf("'nodectl group status %s' says more", group)
	}
	return v
}

func verdictOfFetch(reply remote.Reply) Verdict {
	if reply.IsInvalid {
		return Verdict{Outcome: gitsource.Invalid, File: reply.File, Reason: reply.Failure}
	}
	return Verdict{Outcome: gitsource.Delayed, Reason: "cannot fetch it: " + reply.Failure}
}

// paths turns those of the replica into those of the repository.
type paths struct {
	root string // of the checkout
	dir  string // that is applied, in the repository
}

func (p paths) shorten(text string) string {
	return strings.NewReplacer(p.root+"/", "", p.root, ".").Replace(text)
}

// inDir takes a path from the directory that is applied, or "".
func (p paths) inDir(file string) string {
	if file == "" {
		return ""
	}
	return path.Join(p.dir, file)
}

func (p paths) details(err error) gitsource.Details {
	return gitsource.Details{Error: fmt.Sprintf("%.*s", maxDetails, p.shorten(err.Error()))}
}

func (p paths) verdictOfPlan(err error) Verdict {
	if consent, is := errors.AsType[*apps.ConsentError](err); is {
		return p.verdictOfRisks(consent.Missing)
	}
	refusal, isRefusal := errors.AsType[*apps.ConfigError](err)
	if !isRefusal {
		return Verdict{Outcome: gitsource.Delayed, Reason: "it cannot be planned now", Details: p.details(err)}
	}
	v := Verdict{Outcome: gitsource.Invalid, File: p.inDir(refusal.File), Line: refusal.Line, Details: p.details(err)}
	if inProject, is := errors.AsType[*project.PositionError](err); is {
		v.File, v.Line = p.shorten(inProject.File), inProject.Line
	}
	return v
}

func (p paths) verdictOfRisks(missing []apps.MissingConsent) Verdict {
	v := Verdict{Outcome: gitsource.NeedsConsent, File: p.inDir(missing[0].File), Reason: "an operator has to approve what it does to group " + missing[0].Group}
	for _, risk := range missing {
		v.Details.Risks = append(v.Details.Risks, gitsource.Risk{ID: risk.ID, Text: risk.Group + ": " + strings.TrimPrefix(risk.Text, risk.Group+" ")})
	}
	return v
}

func (p paths) verdictOfRun(result apps.ApplyResult, err error) Verdict {
	find := func(outcome apps.Outcome) int {
		return slices.IndexFunc(result.Groups, func(g apps.GroupResult) bool { return g.Outcome == outcome })
	}
	failed, paused, skipped := find(apps.Failed), find(apps.Paused), find(apps.Skipped)
	switch {
	case err != nil && failed >= 0:
		g := result.Groups[failed]
		return Verdict{Outcome: gitsource.Delayed, File: p.inDir(g.File), Reason: "group " + g.Name + " is held up", Details: p.details(err)}
	case err != nil:
		return Verdict{Outcome: gitsource.Delayed, Details: p.details(err)}
	case paused >= 0:
		g := result.Groups[paused]
		return Verdict{Outcome: gitsource.Delayed, File: p.inDir(g.File), Reason: "the rollout of group " + g.Name + " is paused"}
	case skipped >= 0:
		g := result.Groups[skipped]
		return Verdict{Outcome: gitsource.Delayed, File: p.inDir(g.File), Reason: "group " + g.Name + " waits for a rollout that is paused"}
	}
	return Verdict{Outcome: gitsource.Applied}
}
