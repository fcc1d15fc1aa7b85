package contexts

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// After a failure, the next attempt waits this long, because each may be a login.
const (
	retryDelay    = 2 * time.Second
	rejectedDelay = time.Minute
)

// A Connection reaches all nodes of a cluster. If its relay fails, it opens another.
type Connection struct {
	Access local.Access

	context   Context
	addresses []address
	warn      func(string)
	warned    sync.Once
	open      context.Context // until Close
	cancel    context.CancelFunc
	opening   singleflight.Group

	mu        sync.Mutex
	relay     *relay
	failure   error // of the last attempt
	retryAt   time.Time
	onRevoked func(error)
}

// Connect renews the credentials if they are due, and reaches one of the addresses. ssh may prompt
// meanwhile, so call it before a timeout starts. ctx limits only this call.
func (c Context) Connect(ctx context.Context, warn func(string)) (*Connection, error) {
	access, err := local.FindRoot().FindAccess(c.Dir)
	if err != nil {
		return nil, err
	}
	conn := &Connection{Access: access, context: c, warn: warn}
	conn.open, conn.cancel = context.WithCancel(context.WithoutCancel(ctx))
	switch {
	case len(c.Addresses) > 0:
		err = conn.useAddresses(ctx)
	case c.Dir != "":
		err = conn.useEndpoints(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// useAddresses sends everything through a relay. In this host's network, a node's private address
// may belong to somebody else.
func (c *Connection) useAddresses(ctx context.Context) (err error) {
	c.addresses, err = parseAddresses(c.context.Addresses)
	if err != nil {
		return err
	}
	for i := range c.addresses {
		c.addresses[i].Options = c.context.identityOptions()
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt) // which ssh itself ignores
	defer stop()
	c.relay, err = c.enter(ctx, findTerminal())
	if err != nil {
		return err
	}
	c.Access.Endpoints, c.Access.DialContext = c.relay.Endpoints, c.dialRelayed
	c.Access.Relay = &local.Relay{NodeID: c.relay.nodeID}
	return nil
}

// findTerminal returns where ssh asks to touch a security key, or nil.
func findTerminal() *os.File {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		return os.Stderr
	}
	return nil
}

// OnRevoked names a function to call, in place of a warning, if the credentials turn out to be revoked. It must not block.
func (c *Connection) OnRevoked(end func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onRevoked = end
}

// Close ends the relay, with the connections through it.
func (c *Connection) Close() {
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.relay.close()
}

func (c *Connection) dialRelayed(ctx context.Context, _, address string) (net.Conn, error) {
	t, err := c.openTunnel(ctx, address)
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (c *Connection) openTunnel(ctx context.Context, address string) (*tunnel, error) {
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("cannot reach the cluster %s: %w", c.context, ctx.Err())
	case result := <-c.opening.DoChan("", func() (any, error) { return c.currentRelay() }):
		if result.Err != nil {
			return nil, result.Err
		}
		return result.Val.(*relay).dial(ctx, address), nil
	}
}

// currentRelay is not bound to one dial, whose timeout may be shorter than a login.
func (c *Connection) currentRelay() (*relay, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.relay != nil && c.relay.streams.Err() == nil {
		return c.relay, nil
	}
	if c.failure != nil && time.Now().Before(c.retryAt) {
		return nil, c.failure
	}
	c.relay.close()
	wasRefused := isRefusal(c.failure)
	c.relay, c.failure = c.enter(c.open, nil)
	c.retryAt = time.Now().Add(retryDelay)
	if _, rejected := errors.AsType[rejection](c.failure); rejected {
		c.retryAt = time.Now().Add(rejectedDelay)
	}
	switch { // the store's client dials again for ever, and says nothing
	case IsRevoked(c.failure) && c.onRevoked != nil:
		c.onRevoked(c.failure)
	case isRefusal(c.failure) && !wasRefused && len(c.context.Addresses) > 0:
		c.warn(c.failure.Error())
	}
	return c.relay, c.failure
}

// isRefusal tells a fault of the credentials from one of the network.
func isRefusal(err error) bool {
	_, rejected := errors.AsType[rejection](err)
	return rejected || errors.Is(err, errExpired)
}

// enter opens a relay, and renews the credentials if they are due or their CA was retired.
func (c *Connection) enter(ctx context.Context, terminal *os.File) (*relay, error) {
	if err := c.keepValid(ctx); err != nil {
		return nil, err
	}
	r, err := c.chooseRelay(ctx, terminal)
	if _, rejected := errors.AsType[rejection](err); !rejected {
		return r, err
	}
	if hasSSH(c.addresses) {
		failure := c.renew(ctx)
		if failure == nil {
			return c.chooseRelay(ctx, terminal)
		}
		err = fmt.Errorf("%w\nthe credentials are not accepted: %v", err, failure)
	}
	cert, unreadable := c.context.Certificate()
	if unreadable != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w\n%s", err, c.context.howToReplace(cert))
}

// chooseRelay takes a node that is cut off from the quorum only if no other responds.
func (c *Connection) chooseRelay(ctx context.Context, terminal *os.File) (*relay, error) {
	addresses := c.ordered()
	cutOff := make([]*relay, len(addresses))
	var attempts []func(context.Context) (*relay, error)
	for i, a := range addresses {
		a.Target = a.login(i == len(addresses)-1)
		attempts = append(attempts, func(ctx context.Context) (*relay, error) {
			r, err := openRelay(ctx, a, c.Access, terminal)
			if err == nil && !r.Connected {
				cutOff[i], err = r, errors.New("the node has no quorum")
			}
			if err != nil {
				return nil, fmt.Errorf("  %s: %w", a, err)
			}
			return r, nil
		})
	}
	delay := headStart
	if hasSSH(addresses) { // two logins cannot share a terminal
		delay = math.MaxInt64
	}
	chosen, failures := race(ctx, delay, (*relay).close, attempts...)
	for _, r := range cutOff {
		if chosen == nil {
			chosen = r
		} else {
			r.close()
		}
	}
	if chosen == nil {
		return nil, fmt.Errorf("cannot connect to the cluster %s:\n%w", c.context.Name, errors.Join(failures...))
	}
	if c.context.Name != "" && chosen.address != addresses[0].String() {
		_ = c.context.write(lastFile, chosen.address) // it only saves time
	}
	return chosen, nil
}

// ordered starts with the address that worked last, so that only one command waits for a node that is down.
func (c *Connection) ordered() []address {
	last, _ := os.ReadFile(filepath.Join(c.context.Dir, lastFile)) // absent until the first address has failed
	i := max(0, slices.IndexFunc(c.addresses, func(a address) bool { return a.String() == strings.TrimSpace(string(last)) }))
	return slices.Concat(c.addresses[i:], c.addresses[:i])
}
