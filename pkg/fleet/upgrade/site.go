package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/clock"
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
	// Follow calls each with the nodes as the driver sees them, now and at every change, until the context ends.
	Follow(ctx context.Context, each func(driver.View))

	// Replicas returns nil for a site that has none.
	Replicas() Replicas
}

// Replicas take orders.
type Replicas interface {
	// Read returns an error if they can take none now, together with the state as far as it is known.
	Read(context.Context) (upgrades.State, error)
	Keep(ctx context.Context, replica registry.Node, b upgrades.Bundle, content io.Reader) error
	Order(ctx context.Context, replica registry.Node, r upgrades.Request) (upgrades.Orders, error)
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

// Follow implements Site.
func (c Cluster) Follow(ctx context.Context, each func(driver.View)) {
	driver.Follow(ctx, c.Store, each)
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
		state, _ = read(keyspace.Stale()) // the first error says more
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

// Watch implements Replicas. It outlasts the reboots of the replicas, and of the node that relays.
func (c Cluster) Watch(ctx context.Context, each func(upgrades.State)) {
	clock.Retry(ctx, func() error {
		var state upgrades.State
		stored := keyspace.NewCopy(state.Bindings()...)
		stored.Ranges = []keyspace.Range{keyspace.Prefix(layout.Upgrades)} // one watch, so each transaction arrives whole
		if err := stored.Load(ctx, c.Store, keyspace.Stale()); err != nil {
			return err
		}
		return mirror.Keep(ctx, c.Store, stored, func() error {
			each(state.Clone())
			return nil
		})
	}, func(error) {}) // that is expected while a replica reboots
}
