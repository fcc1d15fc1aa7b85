// Package driver carries out the orders of package upgrades: it asks the nodes' updaters, lets package rollout decide whose turn it is,
// and gives that node its bundle. Slots, verification, the lock, the drain, the health gate and the fallback stay with the updaters.
// It runs on one replica at a time, and on the workstation for a cluster that cannot run it. See docs/adr/0255-a-release-is-a-rollout.md.
package driver

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
)

// looksAtOnce limits the looks at nodes that have no turn. Each starts the node's updater.
const looksAtOnce = 16

// Updaters reach the updater of each node.
type Updaters interface {
	Observe(context.Context, registry.Node) (Facts, error)
	// Apply needs a context with a deadline.
	Apply(ctx context.Context, n registry.Node, o nodeapi.UpgradeOrder, bundle io.Reader) error
	Command(ctx context.Context, n registry.Node, verb string) error
}

// A Cluster returns its present View, and a channel that receives when that has changed.
type Cluster interface {
	View() (View, <-chan struct{})
}

// ErrOutdated is for Driver.Save, if the orders have changed meanwhile.
var ErrOutdated = errors.New("the orders have changed")

// Options are what differs between a replica and a workstation.
type Options struct {
	Self        string // the node that the driver runs on, if any
	StagesEarly bool   // see Assess
}

// A Driver carries out the orders of one cluster.
type Driver struct {
	Options
	Cluster  Cluster
	Updaters Updaters
	Open     func(ctx context.Context, node string, b upgrades.Bundle) (io.ReadCloser, error)
	// Save stores what differs, and returns the new State.Revision.
	Save func(ctx context.Context, before, after upgrades.State) (revision int64, err error)
}

// Look asks a node once. The result is for a driver whose orders have the serial 0.
func Look(ctx context.Context, updaters Updaters, n registry.Entry) Sighting {
	s := Sighting{At: time.Now(), Mark: markOf(n.Status), After: look}
	s.Facts, s.Err = updaters.Observe(ctx, n.Node)
	return s
}

type result struct {
	node     string
	sighting Sighting
}

// A job is a request on its way.
type job struct {
	mark string
	stop context.CancelFunc // nil unless it only looks
}

type running struct {
	Driver
	*planner
	jobs    map[string]job
	results chan result
	slots   chan struct{}
	workers sync.WaitGroup
}

// Run returns when ctx ends or Save fails. Sightings that the caller has made already spare the nodes a request.
func (d Driver) Run(ctx context.Context, state upgrades.State, sightings map[string]Sighting) error {
	r := &running{Driver: d, planner: newPlanner(d.Options), jobs: map[string]job{}, results: make(chan result), slots: make(chan struct{}, looksAtOnce)}
	maps.Copy(r.sightings, sightings)
	defer r.workers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for ctx.Err() == nil {
		view, changed := d.Cluster.View()
		if view.Revision > state.Revision {
			state.Orders, state.Revision = view.Orders, view.Revision
			r.lackedBundle = time.Time{}
		}
		next := r.plan(state, view, time.Now())
		revision, err := d.Save(ctx, state, next.state)
		switch {
		case errors.Is(err, ErrOutdated): // the view is about to have them
			r.await(ctx, changed, time.Second)
			continue
		case err != nil:
			return err
		}
		isAtRest := next.state.Equal(state)
		state, state.Revision = next.state, revision
		r.start(ctx, state, view, next.requests)
		if isAtRest {
			r.await(ctx, changed, next.wake)
		}
	}
	return ctx.Err()
}

// await returns after the next change, with all results that are there.
func (r *running) await(ctx context.Context, changed <-chan struct{}, wake time.Duration) {
	var timer <-chan time.Time
	if wake > 0 {
		timer = time.After(wake)
	}
	select {
	case <-ctx.Done():
	case <-changed:
	case <-timer:
	case first := <-r.results:
		r.collect(first)
	}
	for {
		select {
		case more := <-r.results:
			r.collect(more)
		default:
			return
		}
	}
}

func (r *running) collect(res result) {
	delete(r.jobs, res.node)
	if errors.Is(res.sighting.Err, errOvertaken) {
		delete(r.pending, res.node)
		return
	}
	r.ended(res.node, res.sighting, time.Now())
}

var errOvertaken = errors.New("the node has come up since")

func (r *running) start(ctx context.Context, state upgrades.State, view View, requests map[string]request) {
	for _, e := range view.Nodes {
		// A look at a node that was down would take seconds to fail.
		if j := r.jobs[e.Name]; j.stop != nil && e.Status != nil && j.mark != e.Status.BootID {
			j.stop()
		}
		q, isAsked := requests[e.Name]
		if !isAsked {
			continue
		}
		record := state.Records[e.Name]
		s := r.started(e, q, state.Orders.Serial, time.Now())
		limited, end := context.WithCancelCause(ctx)
		j := job{}
		if e.Status != nil {
			j.mark = e.Status.BootID
		}
		if q.verb == look {
			j.stop = func() { end(errOvertaken) }
		}
		r.jobs[e.Name] = j
		isUrgent := record.Standing == upgrades.Upgrading || e.Status == nil // a node that is down would keep its slot for long
		r.workers.Go(func() {
			defer end(nil)
			if !isUrgent {
				r.slots <- struct{}{}
			}
			s := r.carryOut(limited, e.Node, q, state.Orders.Upgrades[record.Upgrade].Timeout, s)
			if !isUrgent {
				<-r.slots
			}
			select {
			case r.results <- result{e.Name, s}:
			case <-ctx.Done():
			}
		})
	}
}

func (d Driver) carryOut(ctx context.Context, n registry.Node, q request, timeout time.Duration, s Sighting) Sighting {
	switch q.verb {
	case look:
	case send:
		s.IsUnsent, s.Refusal = d.deliver(ctx, n, q, timeout)
	default:
		s.Refusal = d.Updaters.Command(ctx, n, string(q.verb))
	}
	s.Facts, s.Err = d.Updaters.Observe(ctx, n)
	if s.Err != nil && errors.Is(context.Cause(ctx), errOvertaken) {
		s.Err = errOvertaken
	}
	return s
}

func (d Driver) deliver(ctx context.Context, n registry.Node, q request, timeout time.Duration) (isUnsent bool, err error) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	bundle, err := d.Open(ctx, n.Name, q.bundle)
	if err != nil {
		return true, err
	}
	defer func() { _ = bundle.Close() }() // it was only read
	counted := &countingReader{Reader: bundle}
	err = d.Updaters.Apply(ctx, n, q.order, counted)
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
