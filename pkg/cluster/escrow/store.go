package escrow

import (
	"cmp"
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	recordKeys keyspace.Map[record]    = layout.Escrow
	volumeKeys keyspace.Map[VolumeKey] = layout.VolumeKeys
)

// read needs a quorum: a replica that is behind may not know of a removal.
func read(ctx context.Context, store clientv3.KV, name string) (a account, revision int64, err error) {
	queries := []keyspace.Query{registry.Nodes.At(name).To(&a.node), registry.TrustKey.To(&a.trust), recordKeys.At(name).To(&a.record)}
	revision, err = keyspace.FetchAll(ctx, store, queries)
	return a, revision, err
}

// update stores what decide makes of a node's record, also if it returns an error, and repeats
// that if the node or the record has changed meanwhile.
func update(ctx context.Context, store clientv3.KV, name string, decide func(*account) error) error {
	node, key := registry.Nodes.At(name), recordKeys.At(name)
	return keyspace.Retry(func() error {
		a, revision, err := read(ctx, store, name)
		if err != nil {
			return err
		}
		before := key.Encode(a.record)
		decision := decide(&a)
		if key.Encode(a.record) == before {
			return decision
		}
		unchanged := []keyspace.Condition{node.Present(), node.NotAfter(revision), key.NotAfter(revision)}
		return cmp.Or(keyspace.Commit(ctx, store, unchanged, key.Put(a.record)), decision)
	})
}

// Approve lets a locked node have its key sealed to the state that it has reported, once. Any
// change beyond a firmware update needs the fingerprint of that state. It needs the role operator.
func Approve(ctx context.Context, store clientv3.KV, name, fingerprint string) (s Status, err error) {
	if err := registry.CheckName(name); err != nil {
		return s, err
	}
	if err := recordKeys.CheckAccess(ctx, store); err != nil {
		return s, err
	}
	err = update(events.With(ctx, events.Event{Target: "node/" + name}), store, name, func(a *account) error {
		now := time.Now()
		decision := a.approve(name, fingerprint, now)
		s = a.status(now)
		return decision
	})
	return s, err
}

// List returns the members that have deposited a key, by name. It needs the role operator.
func List(ctx context.Context, store clientv3.KV) ([]Status, error) {
	if err := recordKeys.CheckAccess(ctx, store); err != nil {
		return nil, err
	}
	names, err := recordKeys.FetchNames(ctx, store)
	if err != nil {
		return nil, err
	}
	all := []Status{}
	for _, name := range names {
		a, _, err := read(ctx, store, name)
		if err != nil {
			return nil, err
		}
		if a.hasDeposit() {
			all = append(all, a.status(time.Now()))
		}
	}
	return all, nil
}
