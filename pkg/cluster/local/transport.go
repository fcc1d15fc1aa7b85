package local

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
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

// NodeTransport connects to the ports of one node.
func (a Access) NodeTransport(n registry.Node) *http.Transport {
	const dialTimeout = 5 * time.Second
	config := a.TLS()
	config.VerifyConnection = func(state tls.ConnectionState) error {
		roots, err := a.Roots()
		if err != nil {
			return err
		}
		return verifyNode(state.PeerCertificates, roots, n)
	}
	return a.Transport(config, dialTimeout)
}

// A Relay is the node through which a workstation reaches all nodes.
type Relay struct {
	NodeID string

	once      sync.Once
	transport *http.Transport
}

// RequestTransport is NodeTransport for requests that are not upgraded. It keeps its connections to the Relay for a moment, which
// saves a round trip each. It keeps none to other nodes: one that has lost power would hold a request up for its whole timeout.
func (a Access) RequestTransport(n registry.Node) http.RoundTripper {
	if a.Relay == nil || a.Relay.NodeID != n.ID {
		return a.NodeTransport(n)
	}
	a.Relay.once.Do(func() {
		kept := a.NodeTransport(n)
		kept.DisableKeepAlives, kept.MaxIdleConnsPerHost, kept.IdleConnTimeout = false, 4, KeptIdle
		a.Relay.transport = kept
	})
	return a.Relay.transport
}

// KeptIdle is how long a client keeps an idle connection. A node keeps it longer, so it never closes one that is being used.
const KeptIdle = 3 * time.Second

// verifyNode accepts only the node itself, so that no other can supply its logs.
func verifyNode(chain []*x509.Certificate, roots *x509.CertPool, n registry.Node) error {
	leaf := chain[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: pki.Pool(chain[1:])}); err != nil {
		return err
	}
	sameNode := leaf.Subject.CommonName == n.Name && leaf.Subject.SerialNumber == n.ID
	if !sameNode || !pki.HasRole(leaf, layout.Node) {
		return fmt.Errorf("another node responded at %s, with a certificate for %s", n.Address, leaf.Subject.CommonName)
	}
	return nil
}
