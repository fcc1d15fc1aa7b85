//go:build !client

package gitsync

import (
	"bytes"
	"maps"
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
	details gitsource.Details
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
		p.Source, p.Groups, p.Drift = settings.Source(), nil, nil
	}
	p.Attempt, p.details = newAttempt(p.Attempt, settings, head, groups, now.UTC()), gitsource.Details{}
	return p
}

func (p progress) started(commit gitsource.Commit, files map[string]string, now time.Time) progress {
	p.Attempt.Commit, p.Attempt.Files = commit, files
	if p.Attempt.Outcome != gitsource.Delayed { // that problem lasts until the commit is through
		p = p.judged(Verdict{Outcome: gitsource.Applying}, now)
	}
	groups := map[string]string{}
	for group := range files {
		groups[group] = ""
	}
	maps.Copy(groups, p.Groups)
	p.Groups = groups
	return p
}

func (p progress) judged(v Verdict, now time.Time) progress {
	a := &p.Attempt
	if a.Outcome != v.Outcome {
		a.Time = now.UTC()
	}
	a.Outcome, a.File, a.Line, a.Reason = v.Outcome, v.File, v.Line, v.Reason
	p.details = v.Details
	return p
}

func (p progress) endedBy(e ending, now time.Time) progress {
	p = p.judged(e.Verdict, now)
	p.Attempt.Commit = e.commit
	if e.Outcome == gitsource.Applied {
		p.Applied, p.Groups, p.Drift = e.commit, e.digests, nil
	}
	if e.Outcome.IsFinal() {
		p.Attempt.Variables = e.variables
	}
	return p
}

// causedBy has the author of all that a commit changes.
func causedBy(c gitsource.Commit) events.Event {
	return events.Event{Author: c.AsAuthor(), Role: events.Commit, Verb: "follow"}
}

// eventOf returns the zero value unless an attempt has a new outcome. That is stored together with its event, so it has exactly one.
func eventOf(before, now gitsource.Attempt) events.Event {
	if now.Outcome == before.Outcome || now.Outcome == gitsource.Applying {
		return events.Event{}
	}
	e := causedBy(now.Commit)
	e.Target, e.Result, e.Detail = "commit/"+now.Commit.Short(), events.OK, now.Commit.Subject
	if now.Outcome != gitsource.Applied {
		e.Result, e.Detail = events.Failed, string(now.Outcome)
	}
	if now.Position() != "" {
		e.Detail += ": " + now.Position()
	}
	return e
}
