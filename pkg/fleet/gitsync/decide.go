//go:build !client

package gitsync

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the decisions, which do no I/O.

// maxBackoff is the most polls between two tries of a commit that has not ended.
const maxBackoff = 16

// pollsBeforeRetry doubles with each try.
func pollsBeforeRetry(tries int) int { return min(1<<min(tries, 8), maxBackoff) }

// needsNewAttempt takes the versions of all secrets.
func needsNewAttempt(s gitsource.State, cause gitsource.Cause, secrets map[string]string) bool {
	hasNewVariables := false
	for name, version := range s.Attempt.Variables {
		hasNewVariables = hasNewVariables || secrets[name] != version
	}
	return s.Attempt.Cause != cause || s.Attempt.Outcome.IsFinal() && hasNewVariables
}

// newAttempt gives an approval only to the attempt that directly follows the one whose risks were shown.
func newAttempt(last gitsource.Attempt, settings gitsource.Settings, head string, groups map[string]rollout.Group, now time.Time) gitsource.Attempt {
	next := gitsource.Attempt{
		Cause:  gitsource.Cause{Head: head, Request: settings.Request},
		Commit: gitsource.Commit{ID: head}, Time: now, Outcome: gitsource.Applying, Before: map[string]int{},
	}
	if last.Head == head {
		next.Commit = last.Commit
	}
	isUnused := last.Request != settings.Request
	if isUnused && last.Head == head && settings.Approval.Commit == head {
		next.Agreed = settings.Approval.Risks
	}
	for name, g := range groups {
		next.Before[name] = g.Latest().Number
	}
	return next
}

// digestsOf returns the digest of the latest revision of each group that has a file.
func digestsOf(files map[string]string, state rollout.State) map[string]string {
	digests := map[string]string{}
	for group := range files {
		digests[group] = state.Groups[group].Latest().Digest
	}
	return digests
}

func isOf(a gitsource.Attempt, group string, r rollout.Revision) bool {
	return r.Number > a.Before[group] && r.Author == a.Commit.AsAuthor()
}

// hasOwnFailure reports whether a revision of an attempt has failed on a node, which its rollout may have tolerated.
func hasOwnFailure(a gitsource.Attempt, state rollout.State) bool {
	for name, g := range state.Groups {
		if isOf(a, name, g.Latest()) && len(state.Status(name).With(rollout.Failed)) > 0 {
			return true
		}
	}
	return false
}

// whyEnded names a group whose revision from an attempt has halted, or was replaced by a person. To go on would then repeat
// a failure, or undo a rollback. It returns "" if there is none.
func whyEnded(a gitsource.Attempt, state rollout.State) (group, reason string) {
	for _, name := range slices.Sorted(maps.Keys(state.Groups)) {
		isOwn := func(r rollout.Revision) bool { return isOf(a, name, r) }
		if !slices.ContainsFunc(state.Groups[name].Revisions, isOwn) {
			continue
		}
		latest, progress := state.Groups[name].Latest(), state.Rollouts[name]
		switch {
		case !isOwn(latest) && latest.Author != project.AutoUpdateAuthor:
			return name, latest.Author + " has changed group " + name + " meanwhile"
		case isOwn(latest) && progress.Target.Is(latest) && progress.Halted() && progress.Failure != nil:
			return name, "the rollout of group " + name + " has halted"
		}
	}
	return "", ""
}
