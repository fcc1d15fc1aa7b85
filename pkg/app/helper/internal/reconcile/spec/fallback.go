package spec

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// unreachable is an address to which no connection can be made.
const unreachable = "255.255.255.255"

// NeedsStandIn reports whether release 0.5.0 must run something else than the assigned part of a planned service.
func (r Request) NeedsStandIn(s Service) bool {
	return s.InPlaceOf != "" || len(s.Redirected) > 0 || s.WasArchived || len(r.misleadingNames(s)) > 0
}

// StandIn returns what release 0.5.0 runs for a planned service. It takes that service's Part as it is stored.
func (r Request) StandIn(s Service, part project.Service) *project.Service {
	part = part.WithDefinitionOf(s.asDefined())
	if len(part.Images) > 0 && !s.Image.Is(Image{Name: part.Images[0].Pinned}) {
		kept := project.Image{Name: s.Image.Name, Pinned: s.Image.Name, Platform: part.Images[0].Platform}
		part.Images = append([]project.Image{kept}, part.Images[1:]...)
	}
	if part.Archive != nil { // its files are on the node, and their receipts keep them there
		part.Archive, part.Files = nil, nil
	}
	for _, name := range r.misleadingNames(s) {
		part = part.WithExtraHost(name, unreachable)
	}
	return &part
}

// misleadingNames returns the services on other nodes whose private ports have other numbers there. Release 0.5.0
// cannot translate those numbers, so a connection would reach another group.
func (r Request) misleadingNames(client Service) []string {
	if client.NetworkMode != "" { // it has the names of its host, or none of the group's
		return nil
	}
	return slices.DeleteFunc(client.DetouredServices(), func(name string) bool {
		server, isHere := r.Find(name)
		isActiveTogether := isHere && server.Lock != nil && client.Lock != nil && server.Lock.Name == client.Lock.Name
		return isActiveTogether || isHere && server.Lock == nil
	})
}
