package v3api

import (
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// heartbeatInterval is the least time between two batches of heartbeats.
const heartbeatInterval = 100 * time.Millisecond

// heartbeats collects the renewals of trusted clients, which are a cluster's nodes. Each has one
// lease on a connection of its own, so only a batch across connections spares the leader a round
// of heartbeats for every node.
type heartbeats struct {
	mu   sync.Mutex
	open *heartbeatBatch // nil if none is waiting for its time
	last time.Time       // the time of the newest batch
}

type heartbeatBatch struct {
	ids  []int64
	done chan struct{}
	ttls []int64
	err  error
}

// renewLeases is RenewAll, which for a trusted client may wait for heartbeatInterval.
func (a *api) renewLeases(ctx context.Context, ids []int64) ([]int64, error) {
	if !policy.Of(ctx).Trusted() {
		return a.RenewAll(ctx, ids)
	}
	batch, first := a.heartbeats.add(ids, func(all []int64) ([]int64, error) {
		return a.RenewAll(context.Background(), all) // it has a timeout, and ends with the member
	})
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-batch.done:
	}
	if batch.err != nil {
		return nil, batch.err
	}
	return batch.ttls[first : first+len(ids)], nil
}

// add returns the batch that has the leases, and where in it they begin. Batches do not wait for
// each other, because one that went to a lost leader takes seconds to fail.
func (h *heartbeats) add(ids []int64, renew func([]int64) ([]int64, error)) (*heartbeatBatch, int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open == nil || len(h.open.ids)+len(ids) > server.MaxRenewals {
		batch := &heartbeatBatch{done: make(chan struct{})}
		wait := min(max(0, heartbeatInterval-time.Since(h.last)), heartbeatInterval)
		h.open, h.last = batch, time.Now().Add(wait)
		time.AfterFunc(wait, func() {
			h.seal(batch)
			batch.ttls, batch.err = renew(batch.ids)
			close(batch.done)
		})
	}
	first := len(h.open.ids)
	h.open.ids = append(h.open.ids, ids...)
	return h.open, first
}

func (h *heartbeats) seal(batch *heartbeatBatch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open == batch {
		h.open = nil
	}
}
