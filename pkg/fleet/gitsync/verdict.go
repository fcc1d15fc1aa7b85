//go:build !client

package gitsync

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what the end of a try means, and which part of that everybody may read.

// maxDetails bounds an error, in characters.
const maxDetails = 4000

// A verdict is how a try has ended. Only details may quote a config.
type verdict struct {
	outcome gitsource.Outcome
	file    string
	line    int
	reason  string
	details gitsource.Details
}

func (v verdict) record(s *gitsource.State, d *gitsource.Details) {
	a := &s.Attempt
	if a.Outcome != v.outcome {
		a.Time = time.Now().UTC()
	}
	a.Outcome, a.File, a.Line, a.Reason = v.outcome, v.file, v.line, v.reason
	*d = v.details
}

// unlessEnded makes a delay a failure, if another try would do harm.
func (v verdict) unlessEnded(a gitsource.Attempt, state rollout.State) verdict {
	group, reason := whyEnded(a, state)
	if v.outcome != gitsource.Delayed || group == "" {
		return v
	}
	v.outcome, v.file, v.reason = gitsource.Failed, a.Files[group], reason
	if v.details.Error == "" {
		v.details.Error = fmt.Sprintf("'nodectl group status %s' says more", group)
	}
	return v
}

func verdictOfFetch(reply remote.Reply) verdict {
	if reply.IsInvalid {
		return verdict{outcome: gitsource.Invalid, file: reply.File, reason: reply.Failure}
	}
	return verdict{outcome: gitsource.Delayed, reason: "cannot fetch it: " + reply.Failure}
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

func (p paths) verdictOfPlan(err error) verdict {
	if consent, is := errors.AsType[*apps.ConsentError](err); is {
		return p.verdictOfRisks(consent.Missing)
	}
	refusal, isRefusal := errors.AsType[*apps.ConfigError](err)
	if !isRefusal {
		return verdict{outcome: gitsource.Delayed, reason: "it cannot be planned now", details: p.details(err)}
	}
	v := verdict{outcome: gitsource.Invalid, file: p.inDir(refusal.File), line: refusal.Line, details: p.details(err)}
	if inProject, is := errors.AsType[*project.PositionError](err); is {
		v.file, v.line = p.shorten(inProject.File), inProject.Line
	}
	return v
}

func (p paths) verdictOfRisks(missing []apps.MissingConsent) verdict {
	v := verdict{outcome: gitsource.NeedsConsent, file: p.inDir(missing[0].File), reason: "an operator has to approve what it does to group " + missing[0].Group}
	for _, risk := range missing {
		v.details.Risks = append(v.details.Risks, gitsource.Risk{ID: risk.ID, Text: risk.Group + ": " + strings.TrimPrefix(risk.Text, risk.Group+" ")})
	}
	return v
}

func (p paths) verdictOfRun(result apps.ApplyResult, err error) verdict {
	find := func(outcome apps.Outcome) int {
		return slices.IndexFunc(result.Groups, func(g apps.GroupResult) bool { return g.Outcome == outcome })
	}
	failed, paused, skipped := find(apps.Failed), find(apps.Paused), find(apps.Skipped)
	switch {
	case err != nil && failed >= 0:
		g := result.Groups[failed]
		return verdict{outcome: gitsource.Delayed, file: p.inDir(g.File), reason: "group " + g.Name + " is held up", details: p.details(err)}
	case err != nil:
		return verdict{outcome: gitsource.Delayed, details: p.details(err)}
	case paused >= 0:
		g := result.Groups[paused]
		return verdict{outcome: gitsource.Delayed, file: p.inDir(g.File), reason: "the rollout of group " + g.Name + " is paused"}
	case skipped >= 0:
		g := result.Groups[skipped]
		return verdict{outcome: gitsource.Delayed, file: p.inDir(g.File), reason: "group " + g.Name + " waits for a rollout that is paused"}
	}
	return verdict{outcome: gitsource.Applied}
}
