// Package netplan describes a host's network as a network-config of version 2, for `nodectl install`.
// It reads the kernel, and so does not care which program has set the network up.
package netplan

import "net/netip"

// A Description has the cards that are in use, and the bonds, bridges and VLANs on them.
type Description struct {
	Config    []byte
	Cards     []string // their names on this host
	Addresses []netip.Addr
	HasDNS    bool
	Summary   []string // for people
	Lacks     []string // what Config leaves out, for people
	State     State    // of the links of Config
}
