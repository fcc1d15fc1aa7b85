// Package service defines services: how a node declares one, in a file or with a container's
// labels, and how a healthy instance is stored. It does no I/O; package discovery does.
package service

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Prefix is where the store holds instances, as NAME/NODE/ID.
const Prefix = layout.Services

const (
	maxAddresses = 16
	maxID        = 255
)

// A Protocol is TCP or UDP.
type Protocol string

// The protocols of a service.
const (
	TCP Protocol = "tcp"
	UDP Protocol = "udp"
)

// An Instance is one healthy endpoint of a service.
type Instance struct {
	Service   string       `json:"service"`
	Node      string       `json:"node"`
	ID        string       `json:"id"` // unique on the node
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port"`
	Protocol  Protocol     `json:"protocol"`
	// Target is the port inside a container of Compose.
	Target uint16 `json:"target,omitempty"`
}

// Key returns the instance's key in the store.
func (i Instance) Key() string { return Prefix + i.Service + "/" + i.Node + "/" + i.ID }

// KeyPrefix returns the prefix of a service's keys, or of all services' for "".
func KeyPrefix(name string) string {
	if name == "" {
		return Prefix
	}
	return Prefix + name + "/"
}

// Address returns the preferred address.
func (i Instance) Address() netip.Addr { return i.Addresses[0] }

// Endpoint returns the preferred address with the port, in brackets if it is IPv6.
func (i Instance) Endpoint() netip.AddrPort { return netip.AddrPortFrom(i.Address(), i.Port) }

// Encode returns the instance's value in the store.
func (i Instance) Encode() string {
	value, _ := json.Marshal(i) // none of its types can fail
	return string(value)
}

// Compare orders instances by service, node and ID.
func Compare(a, b Instance) int {
	return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
}

// Decode parses and validates a stored instance. It ignores unknown fields, which a newer
// node may have written.
func Decode(key, value []byte) (Instance, error) {
	var i Instance
	err := json.Unmarshal(value, &i)
	if err == nil {
		err = i.validate(string(key))
	}
	if err != nil {
		return Instance{}, fmt.Errorf("cannot decode %q: %w", key, err)
	}
	return i, nil
}

func (i Instance) validate(key string) error {
	switch {
	case i.Key() != key:
		return errors.New("service, node and id do not match the key")
	case !validID(i.Node) || !validID(i.ID):
		return errors.New("node and id take letters, digits and . _ : -")
	case i.Port == 0:
		return errors.New("the port is missing")
	case i.Protocol != TCP && i.Protocol != UDP:
		return errors.New("the protocol is neither tcp nor udp")
	case len(i.Addresses) == 0 || len(i.Addresses) > maxAddresses:
		return fmt.Errorf("an instance has 1 to %d addresses", maxAddresses)
	}
	for _, address := range i.Addresses {
		if !address.IsValid() || address.IsUnspecified() || address.Zone() != "" || address.Is4In6() {
			return fmt.Errorf("%q is not the address of a host", address)
		}
	}
	return CheckName(i.Service)
}

// CheckName fails unless name is a DNS label in lower case. The limit leaves a byte for the
// underscore of RFC 2782.
func CheckName(name string) error {
	if name == "" || len(name) > 62 || name[0] == '-' || name[len(name)-1] == '-' ||
		strings.ContainsFunc(name, func(r rune) bool { return r != '-' && !lowerOrDigit(r) }) {
		return fmt.Errorf("invalid service name %q: use up to 62 lower-case letters, digits and inner hyphens", name)
	}
	return nil
}

func between(r, first, last rune) bool { return first <= r && r <= last }

func lowerOrDigit(r rune) bool { return between(r, 'a', 'z') || between(r, '0', '9') }

func alphanumeric(r rune) bool { return lowerOrDigit(r) || between(r, 'A', 'Z') }

func validID(id string) bool {
	return id != "" && len(id) <= maxID && alphanumeric(rune(id[0])) &&
		!strings.ContainsFunc(id, func(r rune) bool { return !alphanumeric(r) && !strings.ContainsRune("._:-", r) })
}
