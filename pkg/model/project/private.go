package project

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// HasPrivatePorts reports whether a service has ports that only the cluster's nodes can connect to.
func (s Service) HasPrivatePorts() bool {
	return slices.ContainsFunc(s.Claims, func(claim string) bool { return strings.HasSuffix(claim, " on "+privateport.Address().String()) })
}

// PrivateClaim returns the entry of Claims for a private port that has this number on the node.
func PrivateClaim(number uint16, protocol string) string {
	return fmt.Sprintf("port %d/%s on %s", number, protocol, privateport.Address())
}

// A Port is an entry of a Definition's ports.
type Port struct {
	HostIP              string `json:"host_ip"`
	Target              uint16
	Published, Protocol string
	Guard               Guard `json:"name"` // or any name that the file gives it
}

// IsPrivate reports whether only the cluster's nodes can connect to it.
func (p Port) IsPrivate() bool { return p.HostIP == privateport.Address().String() }

// Ports returns the ports that the service publishes.
func (s Service) Ports() []Port {
	ports := get[[]Port](s, "ports")
	for i, p := range ports {
		ports[i].Protocol = strings.ToLower(p.Protocol) // a stored service may have it as it was written
	}
	return ports
}

func (s Service) labels() map[string]string {
	labels := map[string]string{}
	_ = json.Unmarshal(s.Definition["labels"], &labels) // it may have none
	return labels
}

// Detours returns the private ports of the service's group that have other numbers on the nodes.
func (s Service) Detours() []privateport.Detour {
	return privateport.ParseDetours(s.labels()[privateport.DetoursLabel])
}

// detouredLabel has the services that own the ports of Detours, separated by spaces. Nothing reads it,
// but a service without it would get new containers.
const detouredLabel = privateport.DetoursLabel + ".services"

// WithDetour returns a service that takes a detour and, if the private port is its own, has it at the detour's end.
func (s Service) WithDetour(d privateport.Detour, owners ...string) Service {
	s.Claims = slices.Clone(s.Claims)
	labels := s.labels()
	detours := append(strings.Fields(labels[privateport.DetoursLabel]), d.String())
	slices.Sort(detours)
	labels[privateport.DetoursLabel] = strings.Join(detours, " ")
	labels[detouredLabel] = strings.Join(slices.Concat(strings.Fields(labels[detouredLabel]), owners), " ")
	s = s.with("labels", encode(labels))

	at := slices.Index(s.Claims, PrivateClaim(d.From, d.Protocol))
	if at < 0 {
		return s
	}
	s.Claims[at], s.Published = PrivateClaim(d.To, d.Protocol), false
	entries := get[[]object](s, "ports") // the claim comes from there
	for i, p := range s.Ports() {
		if (p.IsPrivate() || p.IsClosed()) && p.Number() == d.From && p.Protocol == d.Protocol {
			entries[i]["published"] = fmt.Appendf(nil, `"%d"`, d.To)
		}
	}
	return s.with("ports", encode(entries))
}
