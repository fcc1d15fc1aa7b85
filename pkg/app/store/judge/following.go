package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Following says why the cluster lacks the newest commit of its repository, and what has drifted from the one that it has.
func Following(r gitsource.Record, groups []rollout.Status) (all []finding.Finding) {
	switch {
	case r.Settings.URL == "", r.IsRehearsal:
		return nil
	case r.Settings.IsPaused:
		remedy := finding.Advise("%s goes on", finding.Nodectl("follow", "--resume"))
		all = append(all, finding.Finding{Kind: finding.Git, Name: "pause", Severity: finding.Warning, Cause: "no commit arrives", Remedy: remedy})
	case r.Leader == "":
		all = append(all, finding.Finding{Kind: finding.Git, Name: "replica", Cause: "no replica follows the repository", MayPass: true})
	}
	if r.State.Unreadable != "" {
		all = append(all, finding.Finding{Kind: finding.Git, Name: "repository", Cause: "cannot read it: " + r.State.Unreadable, MayPass: true})
	}
	see := finding.See(finding.Nodectl("follow"))
	if cause := Stuck(r.State.Attempt); cause != "" { // no name has the commit, or the next one would seem to resolve the problem
		all = append(all, finding.Finding{Kind: finding.Git, Name: "commit", Cause: r.State.Attempt.Commit.Short() + " " + cause, Remedy: see})
	}
	for _, group := range slices.Sorted(maps.Keys(r.State.Results)) {
		result := r.State.Results[group]
		if result.Outcome == gitsource.Applied || result.Outcome == gitsource.Applying {
			continue
		}
		cause := strings.TrimSuffix(fmt.Sprintf("commit %s %s: %s", result.Commit.Short(), predicateOf(result.Outcome), result.Cause()), ": ")
		all = append(all, finding.Finding{Kind: finding.Git, Name: clusterfile.Describe(group), Cause: cause, Remedy: see})
	}
	return append(all, Drifted(r.State, groups)...)
}

func predicateOf(o gitsource.Outcome) string {
	switch o {
	case gitsource.NeedsConsent:
		return "needs consent"
	case gitsource.Failed:
		return "has failed"
	}
	return "is " + string(o)
}

// Stuck continues a commit's name with what holds up all of it, or returns "".
func Stuck(a gitsource.Attempt) string {
	if a.Reason == "" && a.File == "" {
		return ""
	}
	words := []string{predicateOf(a.Outcome), a.Position(), a.Reason}
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), ": ")
}

// Drifted returns the groups that differ from the commit which they should have.
func Drifted(s gitsource.State, groups []rollout.Status) (all []finding.Finding) {
	if s.Attempt.Outcome == gitsource.Applying {
		return nil
	}
	causes := map[string]string{}
	commitOf := func(group string) string { return cmp.Or(s.Results[group].Commit, s.Applied).Short() }
	for group, nodes := range s.Drift {
		causes[group] = fmt.Sprintf("files or units on %s differ from commit %s", series.Brief(nodes, 3, ", "), commitOf(group))
	}
	for _, g := range groups {
		digest, goal := s.Groups[g.Name], g.Goal()
		isByHand := goal.Author != project.AutoUpdateAuthor && !gitsource.IsCommitAuthor(goal.Author)
		hasCause := cmp.Or(s.Results[g.Name].Outcome, gitsource.Applied) != gitsource.Applied
		if digest != "" && goal.Digest != digest && isByHand && !hasCause {
			causes[g.Name] = fmt.Sprintf("%s has changed the group after commit %s", goal.Author, commitOf(g.Name))
		}
	}
	for _, group := range slices.Sorted(maps.Keys(causes)) {
		remedy := finding.Advise("the next commit repairs that, and so does %s", finding.Nodectl("follow", "--retry"))
		all = append(all, finding.Finding{Kind: finding.Drift, Name: group, Severity: finding.Warning, Cause: causes[group], Remedy: remedy})
	}
	return all
}
