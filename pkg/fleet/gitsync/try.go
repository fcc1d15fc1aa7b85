//go:build !client

package gitsync

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A try takes the stored attempt as far as it goes. It may be the first, or continue one that any replica has begun.
type try struct {
	Repository remote.Repository
	Attempt    gitsource.Attempt
	// HasNewVariables says that a secret of some project has changed since the last try.
	HasNewVariables bool
}

// carryOut fails only if ctx ends or the store fails, which leaves the attempt to the next try.
func (r Replica) carryOut(ctx context.Context, store *clientv3.Client, t try) (verdict, error) {
	stored, _, err := readProgress(ctx, store)
	if err != nil {
		return verdict{}, err
	}
	r.Log = r.Log.WithField("commit", t.Attempt.Commit.Short())
	c := checkout{Replica: r, try: t}
	defer c.remove()
	reply := c.fetch(ctx, stored.Read)
	if reply.Commit.ID != "" {
		c.Attempt.Commit, c.parents = reply.Commit, reply.Parents
	}
	v := verdictOfFetch(reply)
	if reply.Failure == "" {
		l := &ledger{
			attempt: c.Attempt, approval: t.Repository.Settings.Approval, stored: stored, changes: reply.Changes, hasNewVariables: t.HasNewVariables,
			paths: paths{root: c.root(), dir: t.Repository.Settings.Path}, entries: map[string]*entry{},
		}
		v, err = c.apply(ctx, store, l)
	}
	v.Commit = c.Attempt.Commit
	return v, err
}

func (c checkout) apply(ctx context.Context, store *clientv3.Client, l *ledger) (verdict, error) {
	settings := c.Repository.Settings
	client := c.client(store)
	defer client.Close()
	client.Context, client.Author = settings.Context, c.Attempt.Commit.AsAuthor()
	log := c.Log.WriterLevel(logrus.WarnLevel)
	defer func() { _ = log.Close() }() // it is a pipe
	change, err := client.ProposeDirectory(ctx, apps.ApplyRequest{
		Dir: filepath.Join(c.root(), settings.Path), Log: log, Checkout: c.root(), Ledger: l, SOPSKey: settings.SOPSKey,
		Commit: apps.Commit{ID: c.Attempt.Head}, Origin: gitsource.Origin(settings.URL, settings.Path), Ancestry: c.ancestry,
		KeepGoing: true, Prune: true, PruneOnly: slices.AppendSeq([]string{}, maps.Keys(l.stored.Groups)),
	})
	if err != nil {
		return l.paths.verdictOf(err), nil
	}
	l.begin(change.Result().Groups)
	ctx, err = c.start(ctx, store, l.into)
	if err != nil {
		return verdict{}, err
	}
	stopSaving := c.keepSaving(ctx, store, l)
	result, _ := change.Run(ctx) // each failure is in its group's result, or leaves that group to the next try
	stopSaving()
	l.take(result.Groups...)
	return c.finish(ctx, store, l)
}

// keepSaving stores the outcome of each group while others are still under way.
func (t try) keepSaving(ctx context.Context, store clientv3.KV, l *ledger) (stop func()) {
	reports := make(chan struct{}, 1)
	l.reported = func() { tasks.Wake(reports) }
	ctx, cancel := context.WithCancel(ctx)
	var saver sync.WaitGroup
	saver.Go(func() {
		for clock.Sleep(ctx, time.Second) { // in which many groups may end
			select {
			case <-reports:
				_, _ = t.update(ctx, store, l.into) // finish stores it too
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		saver.Wait()
	}
}

// finish stores the last outcomes, and forgets the groups that are gone.
func (t try) finish(ctx context.Context, store *clientv3.Client, l *ledger) (verdict, error) {
	groups, err := catalog.Open(ctx, store, nil)
	if err != nil {
		return verdict{}, err
	}
	var last progress
	_, err = t.update(ctx, store, func(p progress) progress {
		last = l.into(p)
		maps.DeleteFunc(last.Groups, func(name, _ string) bool {
			_, isWanted := last.Results[name]
			return !isWanted && groups.Rollouts[name].Phase != rollout.Rolling // a deletion may still fail
		})
		return last
	})
	if err != nil {
		return verdict{}, err
	}
	v := verdict{Outcome: gitsource.Worst(last.Results), Notes: l.publicNotes(), Details: gitsource.Details{Notes: l.ofCommit}, Secrets: []string{}}
	if name := t.Repository.Settings.SOPSKey; name != "" {
		v.Secrets = append(v.Secrets, name)
	}
	for group := range last.Groups {
		v.Secrets = append(v.Secrets, groups.VariablesSecrets(ctx, group)...) // any other secret, such as a certificate, changes no group
	}
	return v, groups.Err()
}

// start stores the commit and its groups BEFORE the first revision, so that a later commit can delete each group that this one may
// create. It returns the context for the revisions: they get the commit's event, and none is stored once the attempt has moved on.
func (t try) start(ctx context.Context, store clientv3.KV, addResults func(progress) progress) (context.Context, error) {
	detailsAt, err := t.update(ctx, store, func(p progress) progress {
		p.Attempt.Commit = t.Attempt.Commit
		if p.Attempt.Reason != "" { // which is no longer in the way
			p = p.resumed(time.Now())
		}
		return addResults(p)
	})
	return following.Details.Fence(events.With(ctx, causedBy(t.Attempt.Commit)), detailsAt), err
}

func readProgress(ctx context.Context, store clientv3.KV) (progress, *keyspace.Copy, error) {
	var p progress
	stored := p.copy()
	stored.Bind(following.Dossiers.Into(&p.dossiers))
	err := stored.Load(ctx, store)
	return p, stored, err
}

// update changes the stored progress, and returns the revision of its details.
func (t try) update(ctx context.Context, store clientv3.KV, change func(progress) progress) (int64, error) {
	for {
		p, stored, err := readProgress(ctx, store)
		if err != nil {
			return 0, err
		}
		if p.Attempt.Cause != t.Attempt.Cause {
			return 0, keyspace.ErrFenced
		}
		next := change(p)
		writes := p.writesFor(next)
		if !isStoredAs(p.dossiers, next.dossiers) {
			writes = append(writes, following.Dossiers.Put(next.dossiers))
		}
		if len(writes) == 0 {
			return stored.Revision(layout.FollowDetails), nil
		}
		revision, err := keyspace.CommitAt(ctx, store, []keyspace.Condition{stored.Unchanged(layout.FollowState)}, writes...)
		if !errors.Is(err, keyspace.ErrConflict) { // with a poll
			stored.Note(revision, writes...)
			return stored.Revision(layout.FollowDetails), err
		}
	}
}
