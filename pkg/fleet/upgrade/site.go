package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Site is what the command upgrades: a Cluster or a Host.
type Site interface {
	driver.Updaters
	Caller() upgrades.Caller
	Nodes(context.Context) ([]registry.Entry, error)
	// Confirm tells a node that it is up to date.
	Confirm(context.Context, registry.Node) error
	// Mirror returns the nodes as the driver sees them. Its tasks end with the context.
	Mirror(context.Context, *sync.WaitGroup) (driver.Cluster, error)

	// Replicas returns nil for a site that has none.
	Replicas() Replicas
}

// Replicas take orders.
type Replicas interface {
	// Read returns an error if they can take none now, together with the state as far as it is known.
	Read(context.Context) (upgrades.State, error)
	Keep(ctx context.Context, replica registry.Node, b upgrades.Bundle, content io.Reader) error
	Order(ctx context.Context, replica registry.Node, r upgrades.Request) (upgrades.Orders, error)
	// Remember stores an operator's strategy without the help of a replica.
	Remember(ctx context.Context, options map[string]string) error
	// Watch calls each at every change, until the context ends.
	Watch(ctx context.Context, each func(upgrades.State))
}

var errNoCluster = errors.New("the node is in no cluster")

const (
	storeTimeout   = 10 * time.Second
	requestTimeout = time.Minute
	uploadTimeout  = 24 * time.Hour // the replica ends an upload that stalls
)

// A Cluster is reached through its store and its nodes' noded.
type Cluster struct {
	driver.Noded
	Store   *clientv3.Client
	User    upgrades.Caller
	Entries []registry.Entry
}

// Caller implements Site.
func (c Cluster) Caller() upgrades.Caller { return c.User }

// Nodes implements Site.
func (c Cluster) Nodes(context.Context) ([]registry.Entry, error) { return c.Entries, nil }

// Confirm implements Site.
func (c Cluster) Confirm(ctx context.Context, n registry.Node) error {
	_, err := nodeapi.ConfirmVersion.AskOne(ctx, c.Transport, n, requestTimeout, nodeapi.None{})
	return err
}

// Mirror implements Site.
func (c Cluster) Mirror(ctx context.Context, tasks *sync.WaitGroup) (driver.Cluster, error) {
	return driver.Follow(ctx, c.Store, tasks, false)
}

// Replicas implements Site.
func (c Cluster) Replicas() Replicas { return c }

// Read implements Replicas.
func (c Cluster) Read(ctx context.Context) (upgrades.State, error) {
	read := func(options ...clientv3.OpOption) (upgrades.State, error) {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		return upgrades.Read(ctx, c.Store, options...)
	}
	state, err := read()
	if err != nil {
		state, _ = read(clientv3.WithSerializable()) // the first error says more
		return state, fmt.Errorf("the store has no quorum: %w", err)
	}
	return state, nil
}

// Keep implements Replicas.
func (c Cluster) Keep(ctx context.Context, replica registry.Node, b upgrades.Bundle, content io.Reader) error {
	_, err := nodeapi.KeepBundle.AskOne(ctx, c.Transport, replica, uploadTimeout, nodeapi.BundleUpload{Digest: b.Digest, Size: b.Size, Body: content})
	return err
}

// Order implements Replicas.
func (c Cluster) Order(ctx context.Context, replica registry.Node, r upgrades.Request) (upgrades.Orders, error) {
	return nodeapi.OrderUpgrade.Value(ctx, c.Transport, replica, requestTimeout, nodeapi.Payload[upgrades.Request]{Body: r})
}

// Remember implements Replicas.
func (c Cluster) Remember(ctx context.Context, options map[string]string) error {
	_, err := upgrades.Submit(ctx, c.Store, upgrades.Request{Verb: upgrades.Adjust, Options: options}, c.User, func(upgrades.Orders) error { return nil })
	return err
}

// Watch implements Replicas. It outlasts the reboots of the replicas, and of the node that relays.
func (c Cluster) Watch(ctx context.Context, each func(upgrades.State)) {
	var state upgrades.State
	mirror.Follow(ctx, c.Store, keyspace.Prefix(layout.Upgrades), mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			fresh := upgrades.NewState()
			commit := func() {
				state = fresh
				each(state.Clone())
			}
			return func(kv *mvccpb.KeyValue) { fresh.Put(string(kv.Key), kv.Value, kv.ModRevision) }, commit
		},
		Change: func(events []*mvccpb.Event) {
			for _, e := range events {
				state.Put(string(e.Kv.Key), e.Kv.Value, e.Kv.ModRevision)
			}
			each(state.Clone())
		},
		Failed: func(error) {}, // that is expected while a replica reboots
	})
}
