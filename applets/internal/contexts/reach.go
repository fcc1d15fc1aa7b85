package contexts

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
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

// isNode closes the connection.
func isNode(ctx context.Context, conn net.Conn, access local.Access, n registry.Node) bool {
	defer func() { _ = conn.Close() }() // there was only a handshake
	return tls.Client(conn, nodeTLS(access, n.ID)).HandshakeContext(ctx) == nil
}

func nodedAt(n registry.Node) string {
	return netip.AddrPortFrom(n.Address, layout.InspectPort).String()
}
