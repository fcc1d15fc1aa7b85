package contexts

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Reaches reports whether one node's relay leads to the noded of another, and not just to a server at its address.
// It fails if the first node does not respond itself.
func Reaches(ctx context.Context, access local.Access, from, to registry.Node) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	carrier, err := access.Transport(nil, 5*time.Second).DialContext(ctx, "tcp", nodedAt(from))
	if err != nil {
		return false, err
	}
	r := &relay{address: from.Name, carrier: carrier}
	defer r.close()
	context.AfterFunc(ctx, r.close)
	if err := r.handshake(ctx, tls.Client(carrier, nodeTLS(access, from.ID))); err != nil {
		return false, fmt.Errorf("cannot use the relay of %s: %w", from.Name, err)
	}
	return isNode(ctx, r.dial(ctx, nodedAt(to)), access, to), nil
}

// Responds reports whether a node's noded responds to this host's own network.
func Responds(ctx context.Context, access local.Access, n registry.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", nodedAt(n))
	return err == nil && isNode(ctx, conn, access, n)
}

// Answering returns the context's addresses at which a node of its cluster answers. It asks the operator nothing.
func (c Context) Answering(ctx context.Context) (alive []string) {
	addresses, _ := parseAddresses(c.Addresses) // a damaged context reaches nothing
	access, err := local.FindRoot().FindAccess(c.Dir)
	if err != nil {
		return nil
	}
	for _, a := range addresses {
		if a.answers(ctx, access) {
			alive = append(alive, a.String())
		}
	}
	return alive
}

// answers only begins a TLS handshake, so the credentials need not be valid any more.
func (a address) answers(ctx context.Context, access local.Access) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	a.Options = []string{"-o", "ConnectTimeout=5", "-o", "BatchMode=yes"}
	carrier, secured, err := a.connect(ctx, nodeTLS(access, ""), nil)
	if carrier == nil {
		return false
	}
	hangUp := sync.OnceFunc(func() { _ = carrier.Close() }) // there was only a handshake
	defer hangUp()
	context.AfterFunc(ctx, hangUp) // which also ends a handshake that connect has begun
	return err == nil && secured.HandshakeContext(ctx) == nil
}

// isNode closes the connection.
func isNode(ctx context.Context, conn net.Conn, access local.Access, n registry.Node) bool {
	defer func() { _ = conn.Close() }() // there was only a handshake
	return tls.Client(conn, nodeTLS(access, n.ID)).HandshakeContext(ctx) == nil
}

func nodedAt(n registry.Node) string {
	return netip.AddrPortFrom(n.Address, layout.InspectPort).String()
}
