package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A watcher knows the replicas by their addresses. When all addresses have changed, as after a
// restore on new nodes, the replicas call it: they connect to its join port, and say nothing.
// The watcher then asks the caller for a grant, and verifies it like any replica.

const (
	maxCallers  = 3
	callsAtOnce = 64
	dialTimeout = 2 * time.Second
)

// awaitCalls listens while the node, a watcher, has no session.
func awaitCalls(ctx context.Context, env *Env) error {
	for {
		session, changed := env.session.get()
		stop := start(ctx, func(ctx context.Context) {
			if session == nil {
				listenForCalls(ctx, env)
			}
		})
		select {
		case <-changed:
		case <-ctx.Done():
		}
		stop()
		env.callers.set(nil)
		if ctx.Err() != nil {
			return nil
		}
	}
}

func listenForCalls(ctx context.Context, env *Env) {
	listener, err := net.Listen("tcp", fmt.Sprintf(":%d", layout.JoinPort))
	if err != nil { // a watcher's programs may use the port
		env.Log.WithError(err).Debug("cannot listen for calls of replicas")
		return
	}
	_ = accept(ctx, listener, func(_ context.Context, conn net.Conn) { // it ends with ctx
		caller := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		env.callers.update(func(known []netip.Addr) []netip.Addr { return withCaller(known, caller) })
	})
}

// withCaller puts a new caller first, and forgets the oldest.
func withCaller(known []netip.Addr, caller netip.Addr) []netip.Addr {
	if !caller.IsGlobalUnicast() || slices.Contains(known, caller) {
		return known
	}
	return append([]netip.Addr{caller}, known[:min(len(known), maxCallers-1)]...)
}

// callWatchers calls the watchers that are down.
func callWatchers(ctx context.Context, from netip.Addr, entries []registry.Entry) {
	var calls errgroup.Group
	calls.SetLimit(callsAtOnce)
	for _, e := range entries {
		if e.Replica || e.Status != nil {
			continue
		}
		calls.Go(func() error {
			dialer := net.Dialer{Timeout: dialTimeout}
			if from.Is4() == e.Address.Is4() {
				dialer.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
			}
			conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(e.Address, layout.JoinPort).String())
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	_ = calls.Wait() // most are simply off
}
