package placement

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// warnOfPlaintext is for a service that is reached from another node, with a public address at either end.
func (p Request) warnOfPlaintext(i int) []string {
	clients, isPrivate := p.clientsOf(i), p.Services[i].HasPrivatePorts()
	for _, server := range p.NodesOf(i) {
		for _, client := range clients {
			from, to := addressFor(client, isPrivate), addressFor(server, isPrivate)
			crosses := isPublic(from) || isPublic(to)
			if crosses && client.Name != server.Name {
				return []string{fmt.Sprintf("gets traffic over public addresses, from %s (%s) to %s (%s), which is unencrypted unless the service uses TLS; "+
					"run it on the node of its clients, or connect the nodes with WireGuard (docs/wireguard.md)", client.Name, from, server.Name, to)}
			}
		}
	}
	return nil
}

// clientsOf returns the nodes from which containers may connect to a service on another node.
func (p Request) clientsOf(i int) (nodes []registry.Node) {
	s := p.Services[i]
	if len(s.Ports()) == 0 || s.Once {
		return nil
	}
	if len(p.Services) == 1 && s.HasPrivatePorts() { // which can only be meant for other projects
		return p.Nodes
	}
	prefersOwnNode := !p.Entries[i].Balanced && s.Lock == nil
	for j, other := range p.Services {
		uses := s.HasPrivatePorts() || slices.Contains(p.Entries[j].After, s.Name) || namesHost(other, s.Name)
		if j == i || !uses {
			continue
		}
		for _, n := range p.NodesOf(j) {
			if !prefersOwnNode || !p.runsOn(s.Name, n) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

// namesHost reports whether a service's variables, command or files have a name where a host could stand.
func namesHost(s project.Service, name string) bool {
	host := regexp.MustCompile(`(?:[\s"=@]|//)` + regexp.QuoteMeta(name) + `(?::\d|[/";])`)
	inFile := slices.ContainsFunc(s.Files, func(f project.File) bool { return len(f.Data) <= 64<<10 && host.Match(f.Data) })
	return inFile || host.Match(s.Definition["environment"]) || host.Match(s.Definition["command"])
}

// addressFor returns the address that the traffic uses. Private ports have only IPv4.
func addressFor(n registry.Node, privatePort bool) netip.Addr {
	if privatePort && !n.Address.Is4() {
		return n.SecondAddress
	}
	return n.Address
}

func isPublic(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598, which Tailscale and NetBird use
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a)
}
