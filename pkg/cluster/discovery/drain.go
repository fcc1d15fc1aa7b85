//go:build !client

package discovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	holdRescan  = 5 * time.Second // for a holder that could not tell noded
	maxReads    = 100             // in a transaction; kvd takes 128
	readTimeout = 3 * time.Second
)

// drains is what noded knows of the operator's order for this node.
type drains struct {
	changed chan struct{}

	mu      sync.Mutex
	known   bool // the order has been read since noded started
	ordered bool
	// isOverdue says that it is still unknown after ordersPatience.
	isOverdue bool
}

func (s *drains) touch() {
	tasks.Wake(s.changed)
}

// followOrder reads through a quorum: a node that was drained while it was off must not publish
// its services on the word of a stale replica. Publishing needs a quorum anyway.
func (d *daemon) followOrder(ctx context.Context) {
	key := registry.Drains.At(d.Node)
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, readTimeout)
		order, err := key.Fetch(limited, d.Store)
		cancel()
		if err == nil {
			d.setOrder(order.Exists() && !order.IsDamaged && order.Value.Joined.Equal(d.Joined))
			err = mirror.Await(ctx, d.Store, order.ReadAt, string(key))
		}
		if err != nil {
			clock.Sleep(ctx, 200*time.Millisecond+rand.N(time.Second))
		}
	}
}

func (d *daemon) setOrder(ordered bool) {
	d.drains.mu.Lock()
	d.drains.known, d.drains.ordered = true, ordered
	d.drains.isOverdue = false
	d.drains.mu.Unlock()
	d.board.touch()
	d.applyHolds()
	d.drains.touch()
}

// applyHolds tells the registrar which services to keep out of the store, and returns who wants that.
func (d *daemon) applyHolds() (by []string) {
	d.drains.mu.Lock()
	defer d.drains.mu.Unlock()
	scope := drainer.Scope{All: d.drains.ordered}
	if d.drains.ordered {
		by = append(by, registry.ByOperator)
	}
	for _, holder := range []drainer.Holder{drainer.Restart, drainer.Rollout, drainer.Shutdown, drainer.Update} {
		held, holds := drainer.Client{Root: string(d.Root)}.Held(holder)
		if holds {
			scope = scope.With(held)
			by = append(by, string(holder))
		}
	}
	d.registrar.Hold(scope, !d.drains.known)
	scope.All = scope.All || !d.drains.known
	d.locks.SetDrain(d.drainOfLocks(scope))
	return by
}

// reportDrains keeps the node's status in step with the holds. A drain is done when its wait is
// over, and it ends when the services are back.
func (d *daemon) reportDrains(ctx context.Context) {
	var shown registry.Drain
	show := func(now registry.Drain) {
		if !slices.Equal(now.By, shown.By) {
			d.Log.WithField("by", now.By).Info("the drain of this node's services has changed")
		}
		shown = now
		if d.Drained != nil {
			d.Drained(now)
		}
	}
	defer show(registry.Drain{})
	for ctx.Err() == nil {
		by, next := d.applyHolds(), holdRescan
		draining := len(by) > 0
		changed := !slices.Equal(by, shown.By)
		if changed && draining {
			show(registry.Drain{By: by})
		}
		if changed || draining != shown.Done {
			remaining, err := d.settle(ctx, "")
			next = min(next, max(remaining, time.Second))
			if err == nil && remaining == 0 && !d.handingOver() {
				show(registry.Drain{By: by, Done: draining})
			}
		}
		select {
		case <-ctx.Done():
		case <-d.drains.changed:
		case <-time.After(next):
		}
	}
}

// settle waits until the store has the published services and lacks the held ones, of one
// container or, for "", of the whole node. It returns how long the clients of the held ones
// still need.
func (d *daemon) settle(ctx context.Context, container string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, drainer.SettleTimeout)
	defer cancel()
	lastSeen := map[string]time.Time{} // by key, for those that an earlier noded has left to expire
	for {
		expected := slices.DeleteFunc(d.registrar.Expectations(), func(e registrar.Expectation) bool {
			return container != "" && e.Container != container
		})
		agrees, err := d.compareWithStore(ctx, expected, lastSeen)
		if agrees {
			return d.remaining(ctx, expected, lastSeen, container != ""), nil
		}
		if ctx.Err() != nil {
			return 0, settleError(err)
		}
		clock.Sleep(ctx, 50*time.Millisecond)
	}
}

func settleError(cause error) error {
	if cause != nil {
		return fmt.Errorf("cannot reach a quorum of the store to change this node's services: %w", cause)
	}
	return fmt.Errorf("the store has not taken the change of this node's services within %v", drainer.SettleTimeout)
}

func (d *daemon) compareWithStore(ctx context.Context, expected []registrar.Expectation, lastSeen map[string]time.Time) (agrees bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	agrees = true
	for batch := range slices.Chunk(expected, maxReads) {
		var queries []keyspace.Query
		counts := make([]int64, len(batch))
		for i, e := range batch {
			queries = append(queries, keyspace.Range{Key: e.Instance.Key()}.ToCount(&counts[i]))
		}
		if _, err := keyspace.FetchAll(ctx, d.Store, queries); err != nil {
			return false, err
		}
		for i, e := range batch {
			present := counts[i] > 0
			if present {
				lastSeen[e.Instance.Key()] = time.Now()
			}
			agrees = agrees && present == e.Present
		}
	}
	return agrees, nil
}

// remaining is the longest wait among the withdrawn services. With spareLast, a service that has
// no instance left does not count: its clients have nowhere to go, and a wait would only make
// its restart longer. Neither does one that has no clients, or whose port another container has taken over.
func (d *daemon) remaining(ctx context.Context, expected []registrar.Expectation, lastSeen map[string]time.Time, spareLast bool) (longest time.Duration) {
	for _, e := range expected {
		left := max(time.Until(e.Withdrawn.Add(e.Drain)), time.Until(lastSeen[e.Instance.Key()].Add(e.Drain)))
		if e.Present || left <= longest {
			continue
		}
		if spareLast {
			instances, err := d.count(ctx, service.KeyPrefix(e.Instance.Service))
			isLast := err == nil && instances == 0
			if isLast || d.hasSuccessor(e) || d.hasNoClients(e) {
				continue
			}
		}
		longest = left
	}
	return longest
}

// redundant returns the services of which another node has a healthy instance.
func (d *daemon) redundant(ctx context.Context) (scope drainer.Scope, err error) {
	ctx, cancel := context.WithTimeout(ctx, drainer.SettleTimeout)
	defer cancel()
	scope.Locks = len(d.locks.States()) > 0 // each stays here if it has no standby
	for _, s := range d.registrar.States() {
		all, err := d.count(ctx, service.KeyPrefix(s.Name))
		if err != nil {
			return scope, err
		}
		own, err := d.count(ctx, service.KeyPrefix(s.Name)+d.Node+"/")
		if err != nil {
			return scope, err
		}
		if all > own {
			scope.IDs = append(scope.IDs, s.ID)
		}
	}
	return scope, nil
}

// count returns the number of keys with a prefix, as the nearest replica has them.
func (d *daemon) count(ctx context.Context, prefix string) (int64, error) {
	count, err := keyspace.Prefix(prefix).Count(ctx, d.Store, keyspace.Stale())
	if err != nil {
		return 0, fmt.Errorf("cannot count the instances of a service: %w", err)
	}
	return count, nil
}
