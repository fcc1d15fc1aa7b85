package entrance

import (
	"net"
	"time"
)

// The packets of the node's checks have these two values in their IP header. A packet mark would not cross into the container's
// network namespace. No packet that was routed has that TTL (RFC 5082), and the DSCP is for local use (RFC 2474, section 6).
const (
	PassTTL  = 255
	PassDSCP = 0b000111
)

// Dialer returns a dialer whose TCP connections pass a closed entrance on this node. It is only for checks, which write nothing.
func Dialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Timeout: timeout, Control: showPass}
}
