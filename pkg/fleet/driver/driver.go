// Package driver carries out the orders of package upgrades: it asks the nodes' updaters, lets package rollout decide whose turn it is,
// and gives that node its bundle. Slots, verification, the lock, the drain, the health gate and the fallback stay with the updaters.
// It is the controller of one replica at a time, and runs on the workstation for a cluster that cannot run it. See docs/adr/0255-a-release-is-a-rollout.md.
package driver

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
)

// looksAtOnce limits the looks at nodes that have no turn. Each starts the node's updater.
const looksAtOnce = 16

// Updaters reach the updater of each node.
type Updaters interface {
	Observe(context.Context, registry.Node) (Facts, error)
	// Apply needs a context with a deadline.
	Apply(ctx context.Context, n registry.Node, o nodeapi.UpgradeOrder, bundle io.Reader) error
	Command(ctx context.Context, n registry.Node, c nodeapi.UpdaterCommand) error
}

// Options are what differs between a replica and a workstation.
type Options struct {
	Self        string // the node that the driver runs on, if any
	StagesEarly bool   // see Assess
}

// An Opener returns a bundle for a node.
type Opener func(ctx context.Context, node string, b upgrades.Bundle) (io.ReadCloser, error)

// A Driver carries out the orders of one cluster. What it remembers besides the store only spares requests and time.
type Driver struct {
	*planner
	updaters Updaters
	open     Opener
	slots    chan struct{}
	lookBoot map[string]string // by node, its boot when its last look began
}

// New takes the sightings that the caller has made already, or nil.
func New(o Options, updaters Updaters, open Opener, sightings map[string]Sighting) *Driver {
	d := &Driver{planner: newPlanner(o), updaters: updaters, open: open, slots: make(chan struct{}, looksAtOnce), lookBoot: map[string]string{}}
	maps.Copy(d.sightings, sightings)
	return d
}

// Look asks a node once. The result is for a driver whose orders have the serial 0.
func Look(ctx context.Context, updaters Updaters, n registry.Entry) Sighting {
	s := Sighting{At: time.Now(), Mark: markOf(n.Status), After: look}
	s.Facts, s.Err = updaters.Observe(ctx, n.Node)
	return s
}

// Decide returns the next state. The caller adds its writes to the steps, because the requests to the nodes come AFTER those.
func (d *Driver) Decide(now time.Time, state upgrades.State, view View) (upgrades.State, runner.Steps) {
	next := d.plan(state, view, now)
	var starts []func()
	for _, e := range view.Nodes {
		// A look at a node that was down would take seconds to fail.
		if d.pending[e.Name] == look && e.Status != nil && d.lookBoot[e.Name] != e.Status.BootID {
			next.Stop = append(next.Stop, e.Name)
		}
		if q, isAsked := next.requests[e.Name]; isAsked {
			next.Jobs = append(next.Jobs, d.job(e, q, next.state, now))
			starts = append(starts, func() { d.started(e, q, now) })
		}
	}
	next.Stored = func() {
		for _, start := range starts {
			start()
		}
	}
	return next.state, next.Steps
}

func (d *Driver) started(e registry.Entry, q request, now time.Time) {
	d.pending[e.Name], d.lookBoot[e.Name] = q.verb, ""
	if e.Status != nil {
		d.lookBoot[e.Name] = e.Status.BootID
	}
	if q.verb != look {
		d.lastRequests[e.Name] = madeRequest{q.verb, q.bundle.Digest, now}
	}
}

func (d *Driver) job(e registry.Entry, q request, state upgrades.State, now time.Time) runner.Job {
	record := state.Records[e.Name]
	s := Sighting{At: now, Serial: state.Orders.Serial, Mark: markOf(e.Status), After: q.verb}
	timeout := state.Orders.Upgrades[record.Upgrade].Timeout
	isUrgent := record.Standing == upgrades.Upgrading || e.Status == nil // a node that is down would keep its slot for long
	return runner.Job{Name: e.Name, Run: func(ctx context.Context, _ *clientv3.Client) (runner.Outcome, error) {
		if !isUrgent {
			d.slots <- struct{}{}
			defer func() { <-d.slots }()
		}
		switch q.verb {
		case look:
		case send:
			s.IsUnsent, s.Refusal = d.deliver(ctx, e.Node, q, timeout)
		default:
			s.Refusal = d.updaters.Command(ctx, e.Node, nodeapi.UpdaterCommand{Verb: string(q.verb), Force: q.order.Force})
		}
		s.Facts, s.Err = d.updaters.Observe(ctx, e.Node)
		isOvertaken := s.Err != nil && errors.Is(context.Cause(ctx), runner.ErrStopped)
		return func() {
			delete(d.pending, e.Name)
			if !isOvertaken {
				d.sightings[e.Name] = s
			}
			if errors.Is(s.Refusal, errcode.NoBundle) {
				d.lackedBundle, d.lackedAt = time.Now(), s.Serial
			}
		}, nil
	}}
}

func (d *Driver) deliver(ctx context.Context, n registry.Node, q request, timeout time.Duration) (isUnsent bool, err error) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	bundle, err := d.open(ctx, n.Name, q.bundle)
	if err != nil {
		return true, err
	}
	defer func() { _ = bundle.Close() }() // it was only read
	counted := &countingReader{Reader: bundle}
	err = d.updaters.Apply(ctx, n, q.order, counted)
	return err != nil && counted.bytes.Load() < q.bundle.Size, err
}

// A countingReader may still be read by a request that has failed.
type countingReader struct {
	io.Reader
	bytes atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}
