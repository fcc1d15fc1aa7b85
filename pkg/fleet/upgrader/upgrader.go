//go:build !client

// Package upgrader is a replica's part in the upgrades of the operating system. It takes orders, keeps the release's bundles,
// and runs package driver on one replica at a time. It runs in noded, where package agent starts it.
package upgrader

import (
	"context"
	"io"
	"sync"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
)

// A Replica is a node that has one.
type Replica struct {
	Name  string
	Root  local.Root
	Trust func() registry.Trust
	Log   *logrus.Entry
}

func (r Replica) blobs() blobstore.Store { return blobstore.Store{Root: r.Root} }

// Run serves until ctx ends. Another replica takes over at once if the one that drives stops, as it does for its own upgrade.
func (r Replica) Run(ctx context.Context, elections runner.Runner) {
	var keeper sync.WaitGroup
	defer keeper.Wait()
	keeper.Go(func() {
		clock.Retry(ctx, func() error { return r.keepBundles(ctx, elections.Store) }, func(error) {}) // the session reports an unreachable store
	})
	open := func(ctx context.Context, _ string, b upgrades.Bundle) (io.ReadCloser, error) {
		return r.blobs().OpenBundle(ctx, b.Digest)
	}
	elections.Run(ctx, Election(r.Name, driver.Noded{Transport: nodeapi.HTTP{Access: r.Root.Access(local.OperatorFile)}}, open, r.Log))
}
