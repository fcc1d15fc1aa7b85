//go:build !client

package upgrader

import (
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// sweepInterval is how soon bundles give way when the disk fills up, and how soon a copy that has failed is tried again.
const sweepInterval = 30 * time.Second

// idleInterval is for a cluster without a release, which may still have the upload of a command that was interrupted.
const idleInterval = 10 * time.Minute

// Order stores a caller's request. The replica lends its own credentials to an upgrader for that key alone.
func (r Replica) Order(ctx context.Context, request upgrades.Request, caller upgrades.Caller) (orders upgrades.Orders, err error) {
	accept := func(next upgrades.Orders) error {
		if request.Verb != upgrades.HandOver {
			return nil
		}
		return r.checkBundles(next.OrderOf(request.Images))
	}
	err = r.Root.Access(local.OperatorFile).Use(ctx, func(store *clientv3.Client) (err error) {
		orders, err = upgrades.Submit(ctx, store, request, caller, accept)
		return err
	})
	return orders, err
}

// checkBundles refuses an order that the cluster could not carry out without the workstation.
func (r Replica) checkBundles(order upgrades.Order) error {
	_, isRevoked := r.Trust().Revoked[order.Signer]
	lacksAll := slices.ContainsFunc(order.Images, func(image upgrades.Image) bool { return len(image.Bundles) == 0 })
	lacksOne := slices.ContainsFunc(order.Bundles(), func(b upgrades.Bundle) bool { return !r.blobs().HasBundle(b.Digest) })
	if isRevoked || lacksAll || lacksOne {
		return errcode.NoBundle.Mark(errors.New("the replica lacks a file of the release"))
	}
	return nil
}

// keepBundles copies those of the release, and of one that waits, from the other replicas, deletes the rest, and waits for a reason to do that again.
func (r Replica) keepBundles(ctx context.Context, store *clientv3.Client) error {
	orders, err := upgrades.OrdersKey.Read(ctx, store, keyspace.Stale()) // nobody acts on orders that are damaged
	if err != nil {
		return err
	}
	order, waiting := orders.Value.Upgrades[upgrades.Release], orders.Value.Waiting
	bundles, used := slices.Concat(order.Bundles(), waiting.Bundles()), map[string]bool{}
	for _, b := range bundles {
		used[b.Digest] = true
	}
	r.blobs().SweepBundles(used, slices.MaxFunc([]time.Time{order.Time, waiting.Time}, time.Time.Compare))
	for _, b := range bundles {
		if err := r.blobs().CopyBundle(ctx, b.Digest, b.Size); err != nil {
			r.Log.WithError(err).Debug("cannot copy a bundle of the release")
		}
	}
	interval := sweepInterval
	if len(used) == 0 {
		interval = idleInterval
	}
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	err = mirror.Await(ctx, store, orders.ReadAt, layout.UpgradeOrders)
	if ctx.Err() != nil {
		return nil
	}
	return err
}
