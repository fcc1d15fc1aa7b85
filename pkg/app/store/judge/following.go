package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Following says why the cluster lacks the newest commit of its repository, and what has drifted from the one that it has.
func Following(r gitsource.Record, groups []rollout.Status) (all []finding.Finding) {
	if !r.IsActive() {
		return nil
	}
	if r.Leader == "" {
		cause := "no replica follows the repository"
		all = append(all, finding.Finding{Kind: finding.Git, Name: "replica", Cause: cause, MayPass: true})
	}
	if r.State.Unreadable != "" {
		all = append(all, finding.Finding{Kind: finding.Git, Name: "repository", Cause: "cannot read it: " + r.State.Unreadable, MayPass: true})
	}
	if cause := Stuck(r.State.Attempt); cause != "" {
		commit := r.State.Attempt.Commit.Short()
		all = append(all, finding.Finding{Kind: finding.Git, Name: "commit " + commit, Cause: cause, Remedy: finding.See(finding.Nodectl("follow"))})
	}
	return append(all, Drifted(r.State, groups)...)
}

// Stuck returns why a commit is not applied, or "" if it is, or is being applied.
func Stuck(a gitsource.Attempt) string {
	verdicts := map[gitsource.Outcome]string{
		gitsource.Invalid:      "it is invalid, and has changed nothing",
		gitsource.NeedsConsent: "it needs consent, and has changed nothing",
		gitsource.Delayed:      "it is not applied yet, and is tried again",
		gitsource.Failed:       "it has failed, and changes nothing more",
	}
	if verdicts[a.Outcome] == "" {
		return ""
	}
	words := []string{verdicts[a.Outcome], a.Position(), a.Reason}
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), ": ")
}

// Ahead says which groups have a later commit than the last one that was applied in full.
func Ahead(s gitsource.State, groups []rollout.Status) (sentences []string) {
	for _, g := range groups {
		digest, isFollowed := s.Groups[g.Name]
		goal := g.Goal()
		if !isFollowed || goal.Digest == digest || !gitsource.IsCommitAuthor(goal.Author) {
			continue
		}
		verb := "runs"
		switch {
		case !goal.Is(g.Stable):
			verb = "has an unfinished rollout of"
		case goal.Digest == "":
			verb = "is deleted by"
		}
		sentences = append(sentences, g.Name+" "+verb+" "+goal.Author)
	}
	return sentences
}

// Drifted returns the groups that differ from the commit which they should have.
func Drifted(s gitsource.State, groups []rollout.Status) (all []finding.Finding) {
	if s.Attempt.Outcome == gitsource.Applying {
		return nil
	}
	causes := map[string]string{}
	for group, nodes := range s.Drift {
		causes[group] = fmt.Sprintf("files or units on %s differ from commit %s", series.Brief(nodes, 3, ", "), s.Applied.Short())
	}
	for _, g := range groups {
		digest, goal := s.Groups[g.Name], g.Goal()
		isByHand := goal.Author != project.AutoUpdateAuthor && !gitsource.IsCommitAuthor(goal.Author)
		if digest != "" && goal.Digest != digest && isByHand {
			causes[g.Name] = fmt.Sprintf("%s has changed the group after commit %s", goal.Author, s.Applied.Short())
		}
	}
	for _, group := range slices.Sorted(maps.Keys(causes)) {
		remedy := finding.Advise("the next commit repairs that, and so does %s", finding.Nodectl("follow", "--retry"))
		all = append(all, finding.Finding{Kind: finding.Drift, Name: group, Severity: finding.Warning, Cause: causes[group], Remedy: remedy})
	}
	return all
}
