//go:build !client

// Package gitsync makes the cluster follow a Git repository. It runs in noded on each replica, where package agent starts it.
// One replica holds a lease, polls the branch, and gives each new commit to the same code as `nodectl apply`.
//
// All progress is in the store, as a gitsource.State, so that another replica takes a commit up where this one has left it. Each write,
// also of a revision, holds only while the lease and the settings are unchanged. See docs/adr/0253-following-a-repository.md.
package gitsync

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Replica is what Run needs of the node that it runs on.
type Replica struct {
	Name string
	// Store and Access have the role operator.
	Store    *clientv3.Client
	Access   local.Access
	Applets  []string // of a node's image
	Dir      string   // for the files of a commit, while it is applied
	LeaseTTL time.Duration
	Log      *logrus.Entry
}

// Run runs until ctx ends. While the cluster follows nothing, or another replica leads, it only holds a watch.
func Run(ctx context.Context, r Replica) {
	_ = os.RemoveAll(r.Dir) // a crash may have left it, and each attempt removes it too
	failed := func(err error) { r.Log.WithError(err).Debug("not following the repository") }
	clock.Retry(ctx, func() error { return r.standBy(ctx) }, failed)
}

// standBy does not go by the coordinator of rollouts, which may be of a release that cannot follow.
func (r Replica) standBy(ctx context.Context) error {
	s, err := following.Read(ctx, r.Store)
	if err != nil {
		return err
	}
	if !s.IsActive() {
		return r.awaitChange(ctx, s)
	}
	return records.Lead(ctx, r.Store, layout.FollowLeader, r.Name, r.LeaseTTL, func(int64) error { return r.lead(ctx) })
}

func (r Replica) awaitChange(ctx context.Context, s following.Snapshot) error {
	return mirror.Await(ctx, r.Store, s.Revision, layout.FollowSettings, layout.FollowLeader, layout.Recovery)
}

// lead returns when the lease or the following has ended.
func (r Replica) lead(ctx context.Context) error {
	for {
		s, err := following.Read(ctx, r.Store)
		if err != nil || !s.IsActive() || s.Leader != r.Name {
			return err
		}
		if err := s.ReadDetails(ctx, r.Store); err != nil {
			return err
		}
		if err := r.leadUntilChange(ctx, s); !errors.Is(err, following.ErrChanged) {
			return err
		}
	}
}

// leadUntilChange always returns an error, and only when all its work has ended.
func (r Replica) leadUntilChange(ctx context.Context, s following.Snapshot) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() {
		err := r.awaitChange(ctx, s)
		if err == nil {
			err = following.ErrChanged
		}
		cancel(err)
	})
	l := &leader{Replica: r, progress: &progress{store: r.Store, snapshot: s}, settings: s.Settings}
	cancel(l.run(ctx))
	return context.Cause(ctx)
}
