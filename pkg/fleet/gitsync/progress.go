//go:build !client

package gitsync

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// progress is what the store has of following. Its methods return the next value, and change no map of the last.
type progress struct {
	gitsource.State
	details  gitsource.Details
	dossiers gitsource.Dossiers // which the leader does not read
}

func (p *progress) copy() *keyspace.Copy {
	return keyspace.NewCopy(keys.FollowState.Into(&p.State), following.Details.Into(&p.details))
}

// writesFor writes the details with each change of the attempt, and at no other time, because their key fences a try.
func (p progress) writesFor(next progress) []keyspace.Write {
	switch {
	case !isStoredAs(p.Attempt, next.Attempt), !isStoredAs(p.details, next.details):
		return []keyspace.Write{keys.FollowState.Put(next.State), following.Details.Put(next.details)}
	case !isStoredAs(p.State, next.State):
		return []keyspace.Write{keys.FollowState.Put(next.State)}
	}
	return nil
}

// isStoredAs makes no difference between an empty map and none, as the store makes none.
func isStoredAs[T any](a, b T) bool {
	var key keyspace.Key[T]
	return bytes.Equal(key.Put(a).ValueBytes(), key.Put(b).ValueBytes())
}

func (p progress) begun(settings gitsource.Settings, head string, groups map[string]rollout.Group, now time.Time) progress {
	if p.Source != settings.Source() { // another directory deletes none of the groups of the last one
		p.Source, p.Groups, p.Results, p.Read, p.Drift = settings.Source(), nil, nil, "", nil
	}
	p.Attempt, p.details = newAttempt(p.Attempt, gitsource.Cause{Head: head, Request: settings.Request}, groups, now.UTC()), gitsource.Details{}
	return p
}

// completed adds what a recovery or an earlier release has not kept of a commit that had ended.
func (p progress) completed(groups map[string]rollout.Group, now time.Time) progress {
	a := p.Attempt
	if p.Read != "" || !a.Outcome.IsFinal() {
		return p
	}
	p.Read = a.Head
	isRecovered := a.Before == nil && cmp.Or(slices.Collect(maps.Values(p.Groups))...) == ""
	if isRecovered { // whose revisions are no changes by hand
		p.Attempt.Before = newAttempt(a, a.Cause, groups, now).Before
	}
	switch {
	case a.Outcome == gitsource.Failed && len(p.Results) > 0: // a try has to note what has failed BEFORE the next commit
		return p.resumed(now)
	case a.Outcome == gitsource.Applied && len(p.Results) == 0:
		p.Results = map[string]gitsource.Result{}
		for name := range p.Groups {
			p.Results[name] = gitsource.Result{Commit: a.Commit, Outcome: gitsource.Applied, Seen: a.Cause}
		}
	}
	return p
}

// resumed is for a try that somebody may wait for, so that the attempt gets an outcome and an event anew.
func (p progress) resumed(now time.Time) progress {
	return p.judged(verdict{Outcome: gitsource.Applying}, now)
}

func (p progress) judged(v verdict, now time.Time) progress {
	a := &p.Attempt
	if a.Outcome != v.Outcome {
		a.Time = now.UTC()
	}
	a.Outcome, a.File, a.Line, a.Reason = v.Outcome, v.File, v.Line, v.Reason
	p.details = v.Details
	return p
}

// endedBy takes the versions that the secrets had BEFORE the try read any.
func (p progress) endedBy(v verdict, secrets map[string]string, now time.Time) progress {
	p = p.judged(v, now)
	p.Attempt.Commit = v.Commit
	if v.Outcome == gitsource.Applied {
		p.Applied = v.Commit
	}
	if v.Secrets != nil {
		p.Attempt.Variables = map[string]string{}
	}
	for _, name := range v.Secrets {
		p.Attempt.Variables[name] = secrets[name]
	}
	return p
}

// causedBy has the author of all that a commit changes.
func causedBy(c gitsource.Commit) events.Event {
	return events.Event{Author: c.AsAuthor(), Role: events.Commit, Verb: "follow"}
}

// eventOf returns the zero value unless an attempt has a new outcome. That is stored together with its event, so it has exactly one.
func eventOf(before gitsource.Attempt, now gitsource.State, notes []string) events.Event {
	a := now.Attempt
	if a.Outcome == before.Outcome || a.Outcome == gitsource.Applying {
		return events.Event{}
	}
	e := causedBy(a.Commit)
	e.Target, e.Result = "commit/"+a.Commit.Short(), events.Failed
	var words []string
	switch {
	case a.Outcome == gitsource.Applied:
		e.Result, words = events.OK, []string{a.Commit.Subject}
	case a.Reason != "":
		words = []string{strings.TrimSuffix(string(a.Outcome)+": "+a.Position(), ": ")}
	default:
		words = now.Unapplied()
	}
	e.Detail = strings.Trim(strings.Join(slices.Concat(words, notes), "; "), "; ")
	return e
}
