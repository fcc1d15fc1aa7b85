// Package quorum points a client of the store at the members that are ready. clientv3 sends
// requests in turn to every endpoint that accepts a connection, and a member that is cut off from
// its peers does that too. updated and nodectl use this package; noded's lease does the same job
// for it. See docs/adr/0047-one-lease-any-replica.md.
package quorum

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	probeTimeout = 5 * time.Second
	// grace is how much longer than the fastest member the others may take.
	grace    = 500 * time.Millisecond
	interval = 2 * time.Second
)

// Narrow points the client at those endpoints that read key through a quorum. If none does, the
// client keeps them all, for its serializable reads and its own errors.
func Narrow(ctx context.Context, client *clientv3.Client, key string) {
	client.SetEndpoints(ready(ctx, client, client.Endpoints(), key)...)
}

// Follow is Narrow for a client that lasts: it repeats the choice among the original endpoints
// until stop is called, or until the caller sets endpoints of its own.
func Follow(ctx context.Context, client *clientv3.Client, key string) (stop func()) {
	all := client.Endpoints()
	Narrow(ctx, client, key)
	chosen := client.Endpoints()
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() {
		for clock.Sleep(ctx, interval) {
			next := ready(ctx, client, all, key)
			overridden := !slices.Equal(client.Endpoints(), chosen)
			if overridden || ctx.Err() != nil {
				return
			}
			if !slices.Equal(next, chosen) {
				client.SetEndpoints(next...)
				chosen = next
			}
		}
	})
	return func() {
		cancel()
		following.Wait()
	}
}

// ready returns the endpoints that pass a probe, or all of them if none does.
func ready(ctx context.Context, client *clientv3.Client, endpoints []string, key string) (passed []string) {
	if len(endpoints) == 1 {
		return endpoints
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	results := make([]error, len(endpoints))
	var probes sync.WaitGroup
	for i, endpoint := range endpoints {
		probes.Go(func() {
			results[i] = probe(ctx, client, endpoint, key)
			if results[i] == nil {
				time.AfterFunc(grace, cancel)
			}
		})
	}
	probes.Wait()
	for i, err := range results {
		if err == nil {
			passed = append(passed, endpoints[i])
		}
	}
	if len(passed) == 0 {
		return endpoints
	}
	return passed
}

// probe fails at once if the member refuses connections, or knows that it has no leader.
func probe(ctx context.Context, client *clientv3.Client, endpoint, key string) error {
	conn, err := client.Dial(endpoint)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it only reads
	_, err = pb.NewKVClient(conn).Range(clientv3.WithRequireLeader(ctx), &pb.RangeRequest{Key: []byte(key), CountOnly: true})
	return err
}
