package local

import (
	"net/netip"
	"time"
)

// An AddressHistory is what a node saw while it held its advertised address.
type AddressHistory struct {
	Own        netip.Addr `json:"own"`
	HostPrefix bool       `json:"hostPrefix,omitempty"` // Own is a /32 or a /128
	// Beside are static addresses that the node held in addition, which makes them floating ones.
	Beside []netip.Addr `json:"beside,omitempty"`
	// Former is the address that the node gave up at the time Moved.
	Former netip.Addr `json:"former,omitzero"`
	Moved  time.Time  `json:"moved,omitzero"`
}
