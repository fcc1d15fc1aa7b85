// Package bus is a node's D-Bus system bus: the part of the D-Bus specification that systemd
// and its tools use. It has no service activation, policy files or monitoring. The applet
// busd runs it; see docs/adr/0027-system-bus.md.
package bus

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/godbus/dbus/v5"
	"github.com/sirupsen/logrus"
)

const (
	maxConnections = 256 // of one user
	maxPending     = 4096
	maxMatches     = 4096
	maxNames       = 256

	helloTimeout = 2 * time.Minute
	ownerTimeout = 20 * time.Second // clients give up after 25 s

	driverName = "org.freedesktop.DBus"
	driverPath = dbus.ObjectPath("/org/freedesktop/DBus")
)

// Access is what a user may do on the bus. The zero value may not connect.
type Access struct {
	Admin bool   // may own any name, and is authorized for every action
	Name  string // the one name that a service account may own
	// Reader may only ask systemd about the state of the node. It excludes the other fields.
	Reader bool
}

// A Bus routes messages between its connections.
type Bus struct {
	access   func(uid uint32) Access
	expected []string
	log      *logrus.Logger
	id       string

	mu      sync.Mutex
	count   uint64 // of unique names given out
	serial  uint32
	users   map[uint32]int
	peers   map[string]*peer         // by unique name
	claims  map[string][]nameRequest // by well-known name, the owner first
	claimed chan struct{}            // closed and replaced when a name gets an owner
}

// New returns a bus. access is asked once for each connection. A call to one of the expected
// names waits for its owner, who connects only after the first client has started the bus.
func New(access func(uid uint32) Access, expected []string, log *logrus.Logger) *Bus {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return &Bus{
		access: access, expected: expected, log: log, id: hex.EncodeToString(id[:]),
		users: map[uint32]int{}, peers: map[string]*peer{}, claims: map[string][]nameRequest{}, claimed: make(chan struct{}),
	}
}

// Serve accepts connections until ctx ends, and returns when all of them are closed.
func (b *Bus) Serve(ctx context.Context, listener *net.UnixListener) error {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		conn, err := listener.AcceptUnix()
		if ctx.Err() != nil && err != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("cannot accept a connection: %w", err)
		}
		group.Go(func() { b.serve(ctx, conn) })
	}
}

func (b *Bus) serve(ctx context.Context, conn *net.UnixConn) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	p, err := newPeer(conn)
	if err != nil {
		b.log.WithError(err).Warn("cannot identify a client")
		return
	}
	log := b.log.WithFields(logrus.Fields{"uid": p.cred.Uid, "pid": p.cred.Pid})
	p.access = b.access(p.cred.Uid)
	if p.access.Admin {
		if err := p.checkUnconfined(); err != nil {
			log.WithError(err).Warn("an administrator's process may only read")
			p.access = Access{Reader: true}
		}
	}
	if !b.admit(p) {
		log.Warn("refused: too many connections of one user")
		return
	}
	var writer sync.WaitGroup
	writer.Go(p.flush)
	if err := b.read(ctx, p); errors.Is(err, errProtocol) || errors.Is(err, errDenied) {
		log.WithError(err).Warn("disconnected a client")
	}
	b.remove(p)
	p.close()
	writer.Wait()
}

func (b *Bus) admit(p *peer) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users[p.cred.Uid] >= p.access.limits().connections {
		return false
	}
	b.users[p.cred.Uid]++
	return true
}

func (b *Bus) read(ctx context.Context, p *peer) error {
	if err := p.conn.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if err := p.authenticate(b.id); err != nil {
		return err
	}
	m, err := p.receive(maxHello)
	if err != nil {
		return err
	}
	m.closeFiles()
	if err := b.hello(p, m); err != nil {
		return err
	}
	if err := p.conn.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	for {
		m, err = p.receive(int64(p.access.limits().message))
		if err != nil {
			return err
		}
		if m.Type == dbus.TypeMethodCall && m.Flags&dbus.FlagNoAutoStart == 0 {
			b.await(ctx, m.field(dbus.FieldDestination))
		}
		b.route(p, m)
		m.closeFiles()
	}
}

// await blocks the sender's later messages too, which keeps them in order.
func (b *Bus) await(ctx context.Context, name string) {
	if !slices.Contains(b.expected, name) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	for ctx.Err() == nil {
		b.mu.Lock()
		owner, claimed := b.owner(name), b.claimed
		b.mu.Unlock()
		if owner != nil {
			return
		}
		select {
		case <-claimed:
		case <-ctx.Done():
		}
	}
}

// remove releases the names of a closed connection, and fails the calls that it left unanswered.
func (b *Bus) remove(p *peer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.users[p.cred.Uid]--
	if b.users[p.cred.Uid] == 0 {
		delete(b.users, p.cred.Uid)
	}
	if p.name == "" {
		return
	}
	delete(b.peers, p.name)
	for name := range b.claims {
		b.release(p, name)
	}
	b.ownerChanged(p.name, p, nil)
	for _, caller := range b.peers {
		for serial, callee := range caller.pending {
			if callee == p {
				delete(caller.pending, serial)
				b.respond(caller, serial, nil, failure("NoReply", "the recipient disconnected without replying"))
			}
		}
	}
}
