package uplink

import (
	"context"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

const (
	callTimeout = 5 * time.Second
	retryDelay  = 250 * time.Millisecond
)

// A heart renews the lease. One goroutine uses it.
type heart struct {
	*Link
	stream *renewals // nil until the next renewal opens one

	lease      clientv3.LeaseID
	heartbeat  time.Duration // for which the lease was granted
	validUntil time.Time
}

func (h *heart) run(ctx context.Context) {
	defer h.closeStream()
	for {
		began, heartbeat := time.Now(), h.config.Heartbeat()
		err := h.beat(ctx, heartbeat)
		if ctx.Err() != nil {
			return
		}
		state := State{Err: err, Replica: h.current().replica}
		valid := time.Now().Before(h.validUntil)
		if valid {
			state.Lease, state.Err = h.lease, nil
		}
		h.config.Changed(state)

		// The jitter spreads nodes that reconnected together.
		next := time.Until(began.Add(heartbeat - rand.N(heartbeat/10)))
		switched := h.stream == nil
		if err != nil || !valid || switched {
			next = h.patience(heartbeat) / 2
		}
		h.rest(ctx, next)
	}
}

// rest returns early if the connection breaks, since its replacement has yet to be tested.
func (h *heart) rest(ctx context.Context, d time.Duration) {
	var broken <-chan struct{}
	if h.stream != nil {
		broken = h.stream.broken
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-broken:
		h.closeStream()
		clock.Sleep(ctx, rand.N(retryDelay))
	}
}

// beat renews the lease. It takes a new one only when the store says that the old one has expired,
// or when the heartbeat has changed.
func (h *heart) beat(ctx context.Context, heartbeat time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, h.patience(heartbeat))
	last, err := h.renew(limited)
	cancel()
	if err != nil {
		last, err = h.search(ctx, heartbeat)
	}
	if err != nil {
		return err
	}
	h.validUntil = last.sent.Add(last.ttl)
	if last.ttl > 0 && heartbeat == h.heartbeat {
		return nil
	}
	return h.grant(ctx, heartbeat)
}

// patience is how long the replica in use may take before the others are asked too.
func (h *heart) patience(heartbeat time.Duration) time.Duration {
	if h.lease != 0 {
		heartbeat = h.heartbeat // the setting may have outgrown the lease
	}
	return heartbeat / 2
}

func (h *heart) grant(ctx context.Context, heartbeat time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	sent := time.Now()
	ttl := registry.Settings{Heartbeat: heartbeat}.LeaseTTL()
	granted, err := h.Store.Grant(ctx, int64(ttl/time.Second))
	if err != nil {
		return err
	}
	h.lease, h.heartbeat = granted.ID, heartbeat
	h.validUntil = sent.Add(time.Duration(granted.TTL) * time.Second)
	return nil
}

// renew asks the replica in use.
func (h *heart) renew(ctx context.Context) (renewal, error) {
	if h.stream == nil {
		stream, err := openRenewals(ctx, h.Store)
		if err != nil {
			return renewal{}, err
		}
		h.stream = stream
	}
	last, err := h.stream.renew(ctx, h.lease)
	if err != nil {
		h.closeStream() // or a late response would pass for that of the next request
	}
	return last, err
}

func (h *heart) closeStream() {
	if h.stream != nil {
		h.stream.close()
		h.stream = nil
	}
}
