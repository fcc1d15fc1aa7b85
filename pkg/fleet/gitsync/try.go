//go:build !client

package gitsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Try takes the stored attempt as far as it goes. It may be the first, or continue one that any replica has begun.
type Try struct {
	Repository remote.Repository
	// Attempt gets the rest of its Commit from Replica.Apply.
	Attempt gitsource.Attempt
	// Groups are those that the repository has had, and so may delete.
	Groups []string
	// SkipsFailed is that of apps.ApplyRequest. It is set once a revision of the attempt has failed on a node.
	SkipsFailed bool
	// Files gets the config of each group in the directory from Replica.Apply, as a path from the top of the repository.
	Files map[string]string
}

// An ending is the outcome of a try.
type ending struct {
	Verdict
	commit    gitsource.Commit
	digests   map[string]string // see gitsource.State.Groups
	variables map[string]string // see gitsource.Attempt
}

// run takes the versions that the secrets had BEFORE any is read. It fails only if ctx ends or the store fails,
// which leaves the attempt to the next try.
func (r Replica) run(ctx context.Context, store *clientv3.Client, t *Try, secrets map[string]string) (ending, error) {
	before, err := records.Load(ctx, store, true)
	if err != nil {
		return ending{}, err
	}
	v := Verdict{Outcome: gitsource.Delayed}
	if group, _ := whyEnded(t.Attempt, before.State()); group == "" {
		t.SkipsFailed = hasOwnFailure(t.Attempt, before.State())
		v, err = r.Apply(events.With(ctx, causedBy(t.Attempt.Commit)), store, t)
	}
	if err != nil {
		return ending{}, err
	}
	after, err := catalog.Open(ctx, store, nil)
	if err != nil {
		return ending{}, err
	}
	e := ending{Verdict: v.unlessEnded(t.Attempt, after.State()), commit: t.Attempt.Commit, digests: digestsOf(t.Files, after.State()), variables: map[string]string{}}
	for _, group := range t.Groups {
		for _, name := range after.VariablesSecrets(ctx, group) { // any other secret, such as a certificate, must not undo a rollback
			e.variables[name] = secrets[name]
		}
	}
	return e, after.Err()
}

// Start stores the commit and its files BEFORE the first revision, so that a later commit can delete each group that this one may
// create. It returns the context for the revisions: they get the commit's event, and none is stored once the attempt has moved on.
func (t *Try) Start(ctx context.Context, store clientv3.KV) (context.Context, error) {
	ctx = events.With(ctx, causedBy(t.Attempt.Commit))
	for {
		var p progress
		stored := p.copy()
		if err := stored.Load(ctx, store); err != nil {
			return nil, err
		}
		next := p.started(t.Attempt.Commit, t.Files, time.Now())
		writes := p.writesFor(next)
		revision, err := keyspace.CommitAt(ctx, store, []keyspace.Condition{stored.Unchanged(layout.FollowState)}, writes...)
		if errors.Is(err, keyspace.ErrConflict) { // with a poll
			continue
		}
		stored.Note(revision, writes...)
		t.Attempt, t.Groups = next.Attempt, slices.Sorted(maps.Keys(next.Groups))
		return following.Details.Fence(ctx, stored.Revision(layout.FollowDetails)), err
	}
}
