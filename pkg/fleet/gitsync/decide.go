//go:build !client

package gitsync

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the decisions, which do no I/O.

const (
	// maxBackoff is the most polls between two tries of a commit that has not ended.
	maxBackoff = 16
	// longTry is how long a try may only watch rollouts while other groups wait for the next one.
	longTry = 10 * time.Minute
)

// pollsBeforeRetry doubles with each try.
func pollsBeforeRetry(tries int) int { return min(1<<min(tries, 8), maxBackoff) }

// hasNewVariables takes the versions of all secrets.
func hasNewVariables(a gitsource.Attempt, secrets map[string]string) bool {
	for name, version := range a.Variables {
		if secrets[name] != version {
			return true
		}
	}
	return false
}

func newAttempt(last gitsource.Attempt, cause gitsource.Cause, groups map[string]rollout.Group, now time.Time) gitsource.Attempt {
	next := gitsource.Attempt{Cause: cause, Commit: gitsource.Commit{ID: cause.Head}, Time: now, Outcome: gitsource.Applying, Before: map[string]int{}}
	next.IsAsked, next.Variables = last.Request != cause.Request, last.Variables
	if last.Head == cause.Head {
		next.Commit = last.Commit
	}
	for name, g := range groups {
		next.Before[name] = g.Latest().Number
	}
	return next
}

// onlyWatches reports whether each group that a try is busy with has got its revision, so that the try can be ended without harm.
func onlyWatches(results map[string]gitsource.Result, groups map[string]rollout.Group) bool {
	for name, r := range results {
		if r.Outcome == gitsource.Applying && groups[name].Latest().Number <= r.Before {
			return false
		}
	}
	return true
}

// awaitsRetry reports whether some group needs another try, without an operator.
func awaitsRetry(results map[string]gitsource.Result) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(results)), func(r gitsource.Result) bool {
		return r.Outcome != gitsource.Applying && !r.Outcome.IsFinal()
	})
}

// A history is what is known of a group when an attempt has read its content.
type history struct {
	last    gitsource.Result  // the zero value if there is none
	dossier gitsource.Dossier // of last; a recovery loses it
	group   rollout.Group
	// before is the number of the group's latest revision when the attempt began.
	before int
	// applied is the digest that the last applied content gave the group.
	applied string
	// hasNewVariables says that a secret of some project has changed since the last try.
	hasNewVariables bool
}

// personSince returns the author of the last revision after a number that a person has stored, or "".
func (h history) personSince(number int) (author string) {
	for _, r := range h.group.Revisions {
		if r.Number > number && r.Author != project.AutoUpdateAuthor && !gitsource.IsCommitAuthor(r.Author) {
			author = r.Author
		}
	}
	return author
}

func (h history) hasStored() bool {
	return slices.ContainsFunc(h.group.Revisions, func(r rollout.Revision) bool {
		return r.Number > h.last.Before && gitsource.IsCommitAuthor(r.Author)
	})
}

// treatment says what an attempt may do to a group. A new commit and --retry replace what a person has changed before them.
// Nothing replaces what a person has changed since. Only --retry runs content again that has failed.
func (h history) treatment(a gitsource.Attempt, content string) catalog.Treatment {
	isFirstLook := h.last.Seen != a.Cause
	isAsked := a.IsAsked && isFirstLook
	isSame, isUnknown := h.dossier.Content == content, h.dossier.Content == ""
	isRecovered := isUnknown && h.last.Outcome != ""
	hasFailed := h.last.Outcome == gitsource.Failed && !isAsked
	isChangedByHand := h.personSince(h.before) != "" && h.group.Latest().Digest != h.applied
	switch {
	case isRecovered && h.last.Outcome == gitsource.Applied && !isFirstLook && (isChangedByHand || !h.hasNewVariables):
		return catalog.Leave
	case isSame && h.last.Outcome == gitsource.Applied && (!isFirstLook || isChangedByHand):
		return catalog.Leave
	case isSame && hasFailed && isFirstLook && h.personSince(h.last.Before) != "": // who may have deployed that content
		return catalog.Compare
	case isSame && hasFailed, isRecovered && hasFailed && h.last.Seen.Head == a.Head:
		return catalog.Leave
	case isChangedByHand:
		return catalog.Compare
	case isUnknown, isSame && h.dossier.WasApplied: // whose tags stay as they are
		if isAsked {
			return catalog.Retry
		}
		return catalog.Restore
	case !isSame, isAsked, !h.hasStored():
		return catalog.Roll
	case h.personSince(h.last.Before) != "": // as by a rollback during the rollout
		return catalog.Compare
	}
	return catalog.Await
}

// authorsOf returns who has changed a group's files, newest first. If nobody has, its change is from a file that it shares, and all count.
func authorsOf(file string, changes []remote.Change) string {
	const most = 5
	own := strings.TrimSuffix(file, "/config.bu")
	touching := lists.Filter(changes, func(c remote.Change) bool {
		return slices.ContainsFunc(c.Paths, func(path string) bool { return path == own || strings.HasPrefix(path, own+"/") })
	})
	if len(touching) == 0 {
		touching = changes
	}
	var authors []string
	for _, c := range touching {
		if c.Commit.Author != "" {
			authors = lists.AppendNew(authors, c.Commit.Author)
		}
	}
	return strings.Join(authors[:min(len(authors), most)], ", ")
}
