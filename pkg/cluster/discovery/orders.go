package discovery

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// Drain orders a node to keep its services out of DNS and templates until Undrain. It needs the
// role operator, or that node's own certificate.
func Drain(ctx context.Context, store clientv3.KV, name, author string) error {
	node, _, err := registry.Get(ctx, store, name)
	if err != nil {
		return err
	}
	order := registry.DrainOrder{Joined: node.Joined, Author: author, Time: time.Now().UTC()}
	if err := registry.Drains.At(name).Set(ctx, store, order); err != nil {
		return fmt.Errorf("cannot drain %s: %w", name, err)
	}
	return nil
}

// Undrain takes the order of Drain back.
func Undrain(ctx context.Context, store clientv3.KV, name string) error {
	if _, _, err := registry.Get(ctx, store, name); err != nil {
		return err
	}
	if err := registry.Drains.At(name).Remove(ctx, store); err != nil {
		return fmt.Errorf("cannot undrain %s: %w", name, err)
	}
	return nil
}

// AwaitDrain waits until a node has carried out Drain or, if drained is false, Undrain. It
// returns the node's last status, also with an error. That is nil if the node is down.
func AwaitDrain(ctx context.Context, store *clientv3.Client, name string, drained bool) (status *registry.Status, err error) {
	for ; ; clock.Sleep(ctx, 100*time.Millisecond) {
		live, err := registry.Live.At(name).Fetch(ctx, store)
		switch {
		case err != nil:
			return status, err
		case !live.Exists() && drained:
			return nil, awaitExpiry(ctx, store, name)
		case !live.Exists():
			return nil, nil
		case live.IsDamaged:
			return nil, fmt.Errorf("cannot decode the status of %s: %w", name, keyspace.ErrDamaged)
		}
		status = &live.Value
		follows := slices.Contains(status.Drain.By, registry.ByOperator)
		settled := status.Drain.Done || len(status.Drain.By) == 0
		if follows == drained && settled {
			return status, nil
		}
	}
}

// awaitExpiry waits for the services that a stopped noded has left to its lease, and then for
// their clients. The store does not know their DRAIN, so those get the default.
func awaitExpiry(ctx context.Context, store *clientv3.Client, node string) error {
	var wait time.Duration
	for {
		instances, err := List(ctx, store, "")
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(instances, func(i service.Instance) bool { return i.Node == node }) {
			clock.Sleep(ctx, wait)
			return ctx.Err()
		}
		wait = service.DefaultDrain
		clock.Sleep(ctx, time.Second)
	}
}

// DrainForShutdown withdraws this node's services that other nodes also have, until the next
// boot, and waits for their clients. It does nothing if no boot will follow, as when
// `systemctl isolate` has stopped its unit.
func DrainForShutdown(ctx context.Context, root local.Root) error {
	switch systemState(ctx, root) {
	case "running", "degraded", "maintenance":
		return nil
	}
	return drainer.Client{Root: string(root)}.DrainRedundant(ctx, drainer.Shutdown)
}

// EndLocalDrains ends the drains of an update and of a shutdown on this node, for when the program
// that began them does not.
func EndLocalDrains(ctx context.Context, root local.Root) error {
	for _, holder := range []drainer.Holder{drainer.Update, drainer.Shutdown} {
		if err := (drainer.Client{Root: string(root)}).Undrain(ctx, holder); err != nil {
			return needRoot(err)
		}
	}
	return nil
}
