package contexts

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/openssh"
)

// useEndpoints is for credentials without addresses. They dial each node itself,
// and fall back to the relays at the store's endpoints.
func (c *Connection) useEndpoints(ctx context.Context) error {
	c.addresses = lists.Map(c.context.Entries(), func(host string) address { return address{Target: openssh.Target{Host: host}} })
	if !slices.ContainsFunc(c.Access.Endpoints, hasProxy) {
		c.Access.DialContext = c.dialEither
	}
	return c.keepValid(ctx)
}

// hasProxy reports whether HTTPS_PROXY applies, which gRPC follows only with its own dialer.
func hasProxy(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u}) // gRPC reports a malformed one
	return proxy != nil
}

// dialEither returns the direct attempt's error, unless a relay knows more about the node.
func (c *Connection) dialEither(ctx context.Context, network, address string) (net.Conn, error) {
	direct := func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) }
	if slices.Contains(c.Access.Endpoints, "https://"+address) {
		return direct(ctx)
	}
	relayed := func(ctx context.Context) (net.Conn, error) {
		t, err := c.openTunnel(ctx, address)
		if err != nil {
			return nil, err
		}
		return t, t.await(ctx)
	}
	conn, failures := race(ctx, headStart, func(conn net.Conn) { _ = conn.Close() }, direct, relayed)
	if failures == nil {
		return conn, nil
	}
	if _, isNodes := errors.AsType[unreachable](failures[1]); isNodes {
		return nil, failures[1]
	}
	return nil, failures[0]
}
