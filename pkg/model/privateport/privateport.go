// Package privateport is what nodectl, noded and boxd agree on about the ports that only the nodes of
// a cluster can connect to. See docs/adr/0121-private-ports.md.
package privateport

import "net/netip"

// Address returns the address on which a private port is published. It is one of loopback, so an
// engine that does not know it opens the port to nobody else.
func Address() netip.Addr { return netip.AddrFrom4([4]byte{127, 198, 19, 1}) }

// A private port without a number gets one of this range, and keeps it for as long as its container exists. The range
// is above the kernel's ephemeral ports, so no outgoing connection takes the number while the container restarts.
const (
	FirstChosen = 62000
	LastChosen  = 63999
)
