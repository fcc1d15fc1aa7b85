package uplink

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// search renews the lease through the other replicas, and switches to the first that responds.
// It starts on one after the other, since thousands of nodes search when a replica dies.
// The replica in use gets a little longer, because all of them are late during an election, and
// a switch closes the connections of the node's applications.
func (h *heart) search(ctx context.Context, heartbeat time.Duration) (renewal, error) {
	limit := max(callTimeout, heartbeat)
	if left := time.Until(h.validUntil); left > 0 {
		limit = min(limit, left) // the loss of the lease is reported on time
	}
	from, lease, grace := h.current(), h.lease, h.patience(heartbeat)/2
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	searching, found := context.WithCancel(ctx)
	defer found()

	var first sync.Once
	var ready netip.AddrPort
	var elsewhere renewal
	for turn, replica := range h.alternatives(from.replica) {
		probes.Go(func() {
			if !clock.Sleep(searching, time.Duration(turn)*grace/2) {
				return
			}
			last, err := h.probe(searching, replica, lease)
			if err != nil {
				return
			}
			first.Do(func() {
				ready, elsewhere = replica, last
				found()
				clock.Sleep(ctx, grace)
				cancel()
			})
		})
	}
	last, err := persist(ctx, h.renew)
	cancel()
	probes.Wait()
	if err == nil || !ready.IsValid() {
		return last, err
	}
	h.leave(from, ready)
	h.Store.ActiveConnection().ResetConnectBackoff()
	return elsewhere, nil
}

// alternatives returns the replicas other than one, in random order.
func (l *Link) alternatives(inUse netip.AddrPort) []netip.AddrPort {
	others := slices.DeleteFunc(l.config.Others(), func(replica netip.AddrPort) bool { return replica == inUse })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others
}

// probe renews a lease over a connection of its own, as soon as the replica is ready.
func (l *Link) probe(ctx context.Context, replica netip.AddrPort, lease clientv3.LeaseID) (renewal, error) {
	client, err := l.direct(replica)
	if err != nil {
		return renewal{}, err
	}
	defer func() { _ = client.Close() }() // it has written nothing
	return persist(ctx, func(ctx context.Context) (renewal, error) {
		stream, err := openRenewals(ctx, client)
		if err != nil {
			return renewal{}, err
		}
		defer stream.close()
		return stream.renew(ctx, lease)
	})
}

// persist repeats renew until it succeeds or ctx ends. It prefers the store's own error to ctx's.
func persist(ctx context.Context, renew func(context.Context) (renewal, error)) (renewal, error) {
	var reason error
	for {
		last, err := renew(ctx)
		if err == nil {
			return last, nil
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if !clock.Sleep(ctx, retryDelay) {
			return renewal{}, reason
		}
	}
}

// returnToOwn switches back whenever the node's own replica is ready again.
func (l *Link) returnToOwn(ctx context.Context) {
	for ctx.Err() == nil {
		r, own := l.current(), l.ownReplica()
		if r.replica == own.address || !own.address.IsValid() {
			select {
			case <-ctx.Done():
			case <-r.inUse.Done():
			case <-own.changed:
			}
			continue
		}
		if err := l.catchesUp(ctx, own.address); err != nil {
			clock.Sleep(ctx, retryDelay)
			continue
		}
		if l.ownReplica() == own {
			l.leave(l.current(), own.address)
		}
	}
}

// catchesUp returns nil once a replica has a quorum and all earlier writes. A new one is empty at
// first, and DNS would take that for a cluster without services.
func (l *Link) catchesUp(ctx context.Context, replica netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()
	if _, err := l.probe(ctx, replica, 0); err != nil {
		return err
	}
	client, err := l.direct(replica)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }() // it only reads
	_, err = registry.FormatKey.Range().Count(ctx, client)
	return err
}

// direct returns a client with a connection of its own.
func (l *Link) direct(replica netip.AddrPort) (*clientv3.Client, error) {
	return l.client(func(ctx context.Context) (net.Conn, error) { return l.config.Dial(ctx, "tcp", replica.String()) })
}
