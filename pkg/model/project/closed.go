package project

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// A Guard says why a deploy keeps a published port to the cluster. It is stored as the port's name, which has no effect in Compose.
type Guard string

// The guards.
const (
	OfDatabase Guard = "corebox-database" // or of a cache or a search server
	OfSite     Guard = "corebox-site"     // it leads round the proxy
	OfLogin    Guard = "corebox-login"    // and round a password, so it is only for the node itself
)

// IsClosed reports whether the port is an entry that WithClosedPorts has made.
func (p Port) IsClosed() bool {
	return p.Guard == OfDatabase || p.Guard == OfSite || p.Guard == OfLogin
}

// Number returns the port's number on the node, or 0 if the engine chooses it.
func (p Port) Number() uint16 {
	number, err := strconv.ParseUint(p.Published, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(number)
}

// WithClosedPorts makes those of a service's Ports private that have a guard. They must have no address so far.
// A port with a number gets a second entry for 127.0.0.1, so that programs of the node go on reaching it there.
// A port with the guard OfLogin gets only that entry, because every container of the cluster reaches a private port.
func (s Service) WithClosedPorts(guards map[Port]Guard) Service {
	if len(guards) == 0 {
		return s
	}
	s.Claims = slices.Clone(s.Claims)
	ports := s.Ports()
	var entries []object
	for i, entry := range get[[]object](s, "ports") {
		p := ports[i]
		// The proxy's port gives way to a port of the file that would become its twin.
		if p.IsPrivate() && p.Published == "" && guards[Port{Target: p.Target, Protocol: p.Protocol}] == OfSite {
			continue
		}
		guard, closes := guards[p]
		if !closes {
			entries = append(entries, entry)
			continue
		}
		address := privateport.Address().String()
		if guard == OfLogin {
			address = "127.0.0.1"
		}
		entries = append(entries, entryOn(entry, address, guard))
		if guard != OfLogin && p.Number() != 0 && s.NetworkMode() != "host" {
			entries = append(entries, entryOn(entry, "127.0.0.1", guard))
		}
		if at := slices.Index(s.Claims, fmt.Sprintf("port %s/%s", p.Published, p.Protocol)); at >= 0 {
			s.Claims[at] += " on " + address
		}
	}
	return s.with("ports", encode(entries))
}

func entryOn(entry object, address string, guard Guard) object {
	changed := decode[object](encode(entry))
	changed["host_ip"], changed["name"] = encode(address), encode(guard)
	return changed
}

// Entrypoint returns entrypoint.
func (s Service) Entrypoint() []string { return get[[]string](s, "entrypoint") }
