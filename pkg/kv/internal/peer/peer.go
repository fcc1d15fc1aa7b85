// Package peer carries what members of the store say to each other, over HTTP: a stream of
// raft messages to each one, and requests with an answer. It knows nothing about what is
// said. Package server makes one Network and puts its Handler behind the peer URLs.
//
// Streams may lose messages, as raft expects: their queues are bounded, and a member that
// cannot be reached costs no memory.
package peer

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
)

// Config says for whom the network speaks.
type Config struct {
	Cluster, ID uint64
	TLS         *tls.Config   // for https URLs
	Source      net.IP        // of outgoing connections; nil leaves it to the routes
	Timeout     time.Duration // after which a silent connection is given up
	// Founding returns which history this member has, or 0 while it does not know. It may be nil.
	Founding func() uint64
	// Progress returns this member's applied index, and whether the cluster's record of its URLs
	// is to be believed over its own word. It may be nil.
	Progress func() (applied uint64, settled bool)
	// Receive takes a message that came in. The sender waits while it does not return.
	Receive func(context.Context, *raftpb.Message) error
	// Admit says why a member may not speak to this one, or nil.
	Admit func(Caller) error
	// Lost gets the messages to a member that were never sent.
	Lost func(ctx context.Context, id uint64, messages []*raftpb.Message)
	// Refused is told when a member did not admit this one.
	Refused func(ctx context.Context, err error)
	Log     *logrus.Entry
}

// A Caller is what a member says about itself before anything else.
type Caller struct {
	ID uint64
	// New says that it has not yet taken part in the cluster.
	New bool
	// URLs are where it listens: whoever was away for long knows nobody any more.
	URLs []string
}

// A Network is a member's connections to the others.
type Network struct {
	config Config
	client *http.Client
	ctx    context.Context
	stop   context.CancelFunc
	wait   sync.WaitGroup

	mu      sync.Mutex
	remotes map[uint64]*remote
	met     map[uint64][]string // URLs of callers that SetMembers does not know
	me      Caller
}

// New returns a network without others.
func New(config Config) *Network {
	n := &Network{config: config, client: &http.Client{Transport: TransportFrom(config.Source, config.TLS, config.Timeout)}, remotes: map[uint64]*remote{}, met: map[uint64][]string{}, me: Caller{ID: config.ID}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	return n
}

// giveUpAfter has the kernel close a connection on which nothing was acknowledged for that
// long. It would try for many minutes, and with ever longer pauses, so that a healed network
// would not be noticed.
func giveUpAfter(timeout time.Duration) func(string, string, syscall.RawConn) error {
	return func(_, _ string, conn syscall.RawConn) error {
		var err error
		if e := conn.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
		}); e != nil {
			return e
		}
		return err
	}
}

// Introduce says what this member tells about itself from now on.
func (n *Network) Introduce(isNew bool, urls []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.me.New, n.me.URLs = isNew, urls
}

func (n *Network) caller() Caller {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.me
}

// SetMembers says who the others are and at which URLs they listen.
func (n *Network) SetMembers(urls map[uint64][]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, at := range n.met {
		if urls[id] != nil || n.config.Admit(Caller{ID: id}) != nil {
			delete(n.met, id)
		} else {
			urls[id] = at
		}
	}
	for id, r := range n.remotes {
		if !slices.Equal(r.urls, urls[id]) {
			r.stop()
			delete(n.remotes, id)
		}
	}
	for id, at := range urls {
		n.begin(id, at)
	}
}

// meet notes a caller that may be a member since later than what this one knows.
func (n *Network) meet(c Caller, isBehind bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.remotes[c.ID]; r != nil {
		other := slices.DeleteFunc(slices.Clone(c.URLs), func(url string) bool { return slices.Contains(r.urls, url) })
		if isBehind {
			other = nil
		}
		r.said.Store(&other)
	} else if len(c.URLs) > 0 {
		n.met[c.ID] = c.URLs
		n.begin(c.ID, c.URLs)
	}
}

func (n *Network) begin(id uint64, urls []string) {
	if n.remotes[id] != nil || id == n.config.ID || n.ctx.Err() != nil {
		return
	}
	r := &remote{network: n, id: id, urls: slices.Clone(urls), queue: make(chan *raftpb.Message, maxQueue)}
	ctx, stop := context.WithCancel(n.ctx)
	r.stop = stop
	n.remotes[id] = r
	n.wait.Go(func() { r.run(ctx) })
}

// Connected returns for how long messages to a member have arrived, as far as anybody can
// know; 0 when they do not.
func (n *Network) Connected(id uint64) time.Duration {
	if r := n.remote(id); r != nil {
		if since := r.connected.Load(); since != nil {
			return time.Since(*since)
		}
	}
	return 0
}

func (n *Network) remote(id uint64) *remote {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.remotes[id]
}

// Send puts a message into its receiver's queue. It says false when that is full or there is
// no such member.
func (n *Network) Send(m *raftpb.Message) bool {
	r := n.remote(m.GetTo())
	if r == nil {
		return false
	}
	select {
	case r.queue <- m:
		return true
	default:
		r.traffic.dropped(1)
		return false
	}
}

// Close ends all connections and waits for what runs on them.
func (n *Network) Close() {
	n.mu.Lock()
	n.stop() // under the lock, so that nobody begins to be waited for later
	n.mu.Unlock()
	n.wait.Wait()
	n.client.CloseIdleConnections()
}
