//go:build !client

package gitsync

import (
	"context"
	"maps"
	"reflect"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// progress is the stored state, which the polls and an attempt both change.
type progress struct {
	store clientv3.KV

	mu       sync.Mutex
	snapshot following.Snapshot
}

func (p *progress) state() gitsource.State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.snapshot.State
}

func (p *progress) fence() []clientv3.Cmp {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.snapshot.Fence()
}

// update writes nothing unless edit changes something. edit may change the map Groups, and must replace any other. A new outcome is
// stored together with its event, so it has exactly one.
func (p *progress) update(ctx context.Context, edit func(*gitsource.State, *gitsource.Details)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.snapshot
	state, details := before.State, before.Details
	state.Groups = maps.Clone(state.Groups)
	edit(&state, &details)
	if reflect.DeepEqual(state, before.State) && reflect.DeepEqual(details, before.Details) {
		return nil
	}
	if event, isNews := eventOf(before.State.Attempt, state.Attempt); isNews {
		ctx = events.With(ctx, event)
	}
	if err := before.SetState(ctx, p.store, state, details); err != nil {
		return err
	}
	p.snapshot.State, p.snapshot.Details = state, details
	return nil
}

// causedBy has the author of all that a commit changes.
func causedBy(c gitsource.Commit) events.Event {
	return events.Event{Author: c.AsAuthor(), Role: events.Commit, Verb: "follow"}
}

func eventOf(before, now gitsource.Attempt) (e events.Event, isNews bool) {
	e = causedBy(now.Commit)
	e.Target, e.Result, e.Detail = "commit/"+now.Commit.Short(), events.OK, now.Commit.Subject
	if now.Outcome != gitsource.Applied {
		e.Result, e.Detail = events.Failed, string(now.Outcome)
	}
	if now.Position() != "" {
		e.Detail += ": " + now.Position()
	}
	return e, now.Outcome != before.Outcome && now.Outcome != gitsource.Applying
}
