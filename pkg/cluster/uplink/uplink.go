// Package uplink is a node's connection to the store. It keeps the node's lease alive, and sends
// all the node's traffic to one replica that is ready. A renewal needs a quorum, so it is also the
// test of that replica, and an idle node sends nothing else. noded runs one link; the benchmarks
// run thousands. See docs/adr/0047-one-lease-any-replica.md.
package uplink

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A Config describes the node. Its functions are called from several goroutines.
type Config struct {
	Access local.Access // the node's certificate
	// Own is the node's own replica, which is used whenever it is ready. A watcher has none. See also SetOwn.
	Own netip.AddrPort
	// Others returns the other replicas, in a slice that the link may reorder.
	Others func() []netip.AddrPort
	// Heartbeat returns the time between renewals.
	Heartbeat func() time.Duration
	// Changed gets the state after every attempt to renew. It must not block.
	Changed func(State)
	// Dial opens a TCP connection. When nil, the link uses this process's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// A State says whether the node is connected.
type State struct {
	// Lease is 0 unless a quorum has renewed it within its TTL. The same lease may return after
	// an outage, because none expires while the store has no leader.
	Lease   clientv3.LeaseID
	Err     error          // why there is no lease
	Replica netip.AddrPort // the one in use
}

// A Link is the connection of one node.
type Link struct {
	// Store talks to the replica in use. Calls that are in progress at a switch fail.
	Store *clientv3.Client

	config Config
	mu     sync.Mutex
	route  route
	own    ownReplica
}

// window is the flow control window in bytes. One that adapts costs a ping for every response.
const window = 1 << 20

// New returns a link that has no lease until Run is called.
func New(config Config) (*Link, error) {
	if config.Dial == nil {
		probes := net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 2 * time.Second, Count: 3}
		config.Dial = (&net.Dialer{KeepAliveConfig: probes}).DialContext
	}
	l := &Link{config: config, own: ownReplica{config.Own, make(chan struct{})}}
	first := config.Own
	if !first.IsValid() {
		first = pick(config.Others())
	}
	l.route = newRoute(first)
	store, err := l.client(l.Dial)
	if err != nil {
		return nil, err
	}
	l.Store = store
	return l, nil
}

func (l *Link) client(dial func(context.Context) (net.Conn, error)) (*clientv3.Client, error) {
	return l.config.Access.Dial(
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }),
		grpc.WithStaticStreamWindowSize(window),
		grpc.WithStaticConnWindowSize(window),
	)
}

// Run keeps a lease until ctx ends, and then leaves it to expire.
func (l *Link) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { l.returnToOwn(ctx) })
	h := heart{Link: l}
	h.run(ctx)
}

// Close ends Store.
func (l *Link) Close() error { return l.Store.Close() }
