//go:build !client

// Package upgrader is a replica's part in the upgrades of the operating system. It takes orders, keeps the release's bundles,
// and runs package driver on one replica at a time. It runs in noded, where package agent starts it.
package upgrader

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Replica is a node that has one.
type Replica struct {
	Name  string
	Root  local.Root
	Trust func() registry.Trust
	Log   *logrus.Entry
}

func (r Replica) blobs() blobstore.Store { return blobstore.Store{Root: r.Root} }

// Run serves until ctx ends. The store has the role operator. Another replica takes over ttl after the one that drives has died,
// and at once if that one stops, as it does for its own upgrade.
func (r Replica) Run(ctx context.Context, store *clientv3.Client, ttl time.Duration) {
	var keeper sync.WaitGroup
	defer keeper.Wait()
	keeper.Go(func() {
		clock.Retry(ctx, func() error { return r.keepBundles(ctx, store) }, func(error) {}) // the session reports an unreachable store
	})
	clock.Retry(ctx, func() error {
		reply, err := keys.Commit(ctx, store, nil, clientv3.OpGet(layout.UpgradeOrders, clientv3.WithCountOnly()))
		if err != nil {
			return err
		}
		if reply.Responses[0].GetResponseRange().Count == 0 {
			return mirror.Await(ctx, store, reply.Header.Revision, layout.UpgradeOrders)
		}
		return records.Lead(ctx, store, layout.UpgradeDriver, r.Name, ttl, func(term int64) error { return r.drive(ctx, store, term) })
	}, func(err error) { r.Log.WithError(err).Debug("not driving upgrades") })
}

func (r Replica) drive(ctx context.Context, store *clientv3.Client, term int64) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	tasks.Go(func() {
		_ = mirror.Await(ctx, store, term, layout.UpgradeDriver) // after an error, the next election shows who drives
		stop()
	})
	cluster, err := driver.Follow(ctx, store, &tasks, true)
	if err != nil {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, keyspace.Timeout)
	defer cancel()
	state, err := upgrades.Read(reading, store)
	if err != nil {
		return err
	}
	w := &writer{store: store, term: term, log: r.Log}
	d := driver.Driver{
		Options: driver.Options{Self: r.Name}, Cluster: cluster, Save: w.save,
		Updaters: driver.Noded{Transport: nodeapi.HTTP{Access: r.Root.Access(local.OperatorFile)}},
		Open: func(ctx context.Context, _ string, b upgrades.Bundle) (io.ReadCloser, error) {
			return r.blobs().OpenBundle(ctx, b.Digest)
		},
	}
	return d.Run(ctx, state, nil)
}
