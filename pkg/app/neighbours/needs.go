package neighbours

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Need is a client that reaches a server of another application by name. No network spans nodes, so the two
// applications must be on one node.
type Need struct {
	Client, Server project.Member
	Name, Network  string
	// IsPresumed says that the client's settings do not have the name. They may be in its image or in its data.
	IsPresumed bool
}

// Needs returns who needs whom. A name that the client's own application has is no need, but may be a Conflict.
func (n Node) Needs() (all []Need) {
	for _, client := range n {
		if client.IsAbsent {
			continue
		}
		used := n.namesUsedBy(client)
		for _, name := range slices.Concat(used, n.namesOffered(client, used)) {
			answers := n.answers(client, name)
			if len(answers) == 0 || n.expectsOwn(client, name) {
				continue
			}
			for _, server := range answers[0].servers {
				if server.Application != client.Application {
					all = append(all, Need{client, server, name, answers[0].network, !slices.Contains(used, name)})
				}
			}
		}
	}
	return all
}

// namesOffered returns the further names for which a client may have joined its networks. A site on another's network
// is there for the proxy.
func (n Node) namesOffered(client project.Member, used []string) (names []string) {
	if isDatabase(client) {
		return nil
	}
	for _, m := range n.peersOf(client) {
		e, _ := endpointOn(m, sharedNetwork(m, n.endpointsOf(client)))
		name := strings.ToLower(m.Service)
		isOffered := m.Role != project.SiteRole || !e.IsGuest
		if isOffered && !slices.Contains(used, name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Meets reports whether the name of a need still leads to one of some applications.
func (n Node) Meets(need Need, applications ...string) bool {
	answers := n.answers(need.Client, need.Name)
	return len(answers) > 0 && slices.ContainsFunc(answers[0].servers, func(m project.Member) bool { return slices.Contains(applications, m.Application) })
}
