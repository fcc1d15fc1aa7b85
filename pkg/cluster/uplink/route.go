package uplink

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"
)

const dialTimeout = 3 * time.Second

// A route is the use of one replica, from one switch to the next.
type route struct {
	replica netip.AddrPort
	inUse   context.Context // ends at the next switch
	end     context.CancelFunc
}

func newRoute(replica netip.AddrPort) route {
	inUse, end := context.WithCancel(context.Background())
	return route{replica: replica, inUse: inUse, end: end}
}

func (l *Link) current() route {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.route
}

// ownReplica is Config.Own, or what SetOwn has made of it.
type ownReplica struct {
	address netip.AddrPort
	changed chan struct{}
}

func (l *Link) ownReplica() ownReplica {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.own
}

// SetOwn gives the node a replica or, with the zero value, takes it away. The link keeps its lease,
// and goes over to a new replica when that is ready.
func (l *Link) SetOwn(address netip.AddrPort) {
	l.mu.Lock()
	old := l.own
	l.own = ownReplica{address, make(chan struct{})}
	l.mu.Unlock()
	close(old.changed)
	if r := l.current(); r.replica == old.address && address != old.address {
		l.leave(r, pick(l.config.Others()))
	}
}

// AtOwn reports whether the link uses the node's own replica.
func (l *Link) AtOwn() bool { return l.current().replica == l.ownReplica().address }

// leave switches from a route to another replica, and closes the route's connections. It does
// nothing if the route has been left already.
func (l *Link) leave(from route, to netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from.inUse.Err() != nil || to == from.replica {
		return
	}
	from.end()
	l.route = newRoute(to)
}

// Dial connects to the replica in use. The connection is closed when the link switches, so that
// its client does not stay with a replica that has lost its quorum.
//
// If the replica cannot be reached, a watcher takes any that can: without a quorum, none is ready,
// but each still serves serializable reads. Another node falls back on its own replica only.
func (l *Link) Dial(ctx context.Context) (net.Conn, error) {
	own := l.ownReplica().address
	untried := []netip.AddrPort{own}
	if !own.IsValid() {
		untried = l.config.Others()
	}
	for {
		r := l.current()
		conn, err := l.dialRoute(ctx, r)
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
		if r.inUse.Err() != nil {
			continue
		}
		untried = slices.DeleteFunc(untried, func(replica netip.AddrPort) bool { return replica == r.replica })
		if len(untried) == 0 {
			return nil, err
		}
		l.leave(r, pick(untried))
	}
}

// pick returns a random replica, or the zero value if there is none.
func pick(replicas []netip.AddrPort) netip.AddrPort {
	if len(replicas) == 0 {
		return netip.AddrPort{}
	}
	return replicas[rand.N(len(replicas))]
}

func (l *Link) dialRoute(ctx context.Context, r route) (net.Conn, error) {
	if !r.replica.IsValid() {
		return nil, errors.New("this node knows of no replica")
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	stopWaiting := context.AfterFunc(r.inUse, cancel)
	defer stopWaiting()
	conn, err := l.config.Dial(ctx, "tcp", r.replica.String())
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(r.inUse, func() { _ = conn.Close() }) // its user sees the result
	return &routedConn{Conn: conn, release: release}, nil
}

// A routedConn is closed when its route ends.
type routedConn struct {
	net.Conn
	release func() bool
}

func (c *routedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// CloseWrite passes a half-close on.
func (c *routedConn) CloseWrite() error {
	tcp, ok := c.Conn.(*net.TCPConn)
	if !ok {
		return errors.ErrUnsupported
	}
	return tcp.CloseWrite()
}
