package local

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// Transport sends requests from one member of a cluster to another, each on a new connection. Call
// its RoundTrip: it then uses no proxy and follows no redirect, so a request cannot leave the cluster.
// dialTimeout limits the wait for a host that is down. The request's context limits the rest.
func Transport(config *tls.Config, dialTimeout time.Duration) *http.Transport {
	return &http.Transport{
		TLSClientConfig:   config,
		DisableKeepAlives: true,
		DialContext:       (&net.Dialer{Timeout: dialTimeout}).DialContext,
	}
}

// Transport is the function Transport, through a.DialContext.
func (a Access) Transport(config *tls.Config, dialTimeout time.Duration) *http.Transport {
	transport := Transport(config, dialTimeout)
	if a.DialContext != nil {
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return a.DialContext(ctx, network, address)
		}
	}
	return transport
}
