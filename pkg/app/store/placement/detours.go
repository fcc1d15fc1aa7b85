package placement

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The numbers for private ports whose own is taken lie below Kubernetes' node ports and Linux's ephemeral ports.
const firstDetour, detours = 28000, 2000

// Detours returns the renumbered private ports that the project lacks. It comes after Place, and takes the claims of other groups by node.
// A port keeps a detour that it has had, so that the end of another group restarts nothing.
func (p Request) Detours(taken map[string][]string) (needed []privateport.Detour) {
	had := lists.FlatMap(p.Running, project.Service.Detours)
	used := slices.Concat(slices.Collect(maps.Values(taken))...)
	for _, s := range slices.Concat(p.Services, p.Running) {
		used = append(used, s.Claims...)
	}
	for i, s := range p.Services {
		for _, port := range s.Ports() {
			from := port.Number()
			isOfProxy := port.IsClosed() && (from == 80 || from == 443) // a detour would hide all sites from the group
			if !port.IsPrivate() || from == 0 || isOfProxy || s.NetworkMode() == "host" {
				continue
			}
			isFor := func(d privateport.Detour) bool { return d.From == from && d.Protocol == port.Protocol }
			endsHere := func(d privateport.Detour) bool { return d.To == from && d.Protocol == port.Protocol }
			isDone := slices.ContainsFunc(slices.Concat(needed, s.Detours()), isFor) || slices.ContainsFunc(s.Detours(), endsHere)
			if isDone || p.publishes(from, port.Protocol) {
				continue
			}
			if at := slices.IndexFunc(had, isFor); at >= 0 {
				needed = append(needed, had[at])
				continue
			}
			collides := slices.ContainsFunc(p.NodesOf(i), func(n registry.Node) bool { return isTaken(port, taken[n.Name]) })
			if number, found := freeNumber(port.Protocol, used); collides && found {
				needed = append(needed, privateport.Detour{From: from, To: number, Protocol: port.Protocol})
				used = append(used, project.PrivateClaim(number, port.Protocol))
			}
		}
	}
	return needed
}

// publishes reports whether the project also has a public port with a number. A detour would hide that from its services.
func (p Request) publishes(number uint16, protocol string) bool {
	return slices.ContainsFunc(p.Services, func(s project.Service) bool {
		claim := fmt.Sprintf("port %d/%s", number, protocol)
		return slices.Contains(s.Claims, claim) || slices.Contains(s.Claims, claim+" on 0.0.0.0")
	})
}

// isTaken reports whether a private port cannot have its number. A closed port needs it on 127.0.0.1 too.
func isTaken(port project.Port, claims []string) bool {
	isTakenOn := func(address string) bool {
		return slices.Contains(claims, fmt.Sprintf("port %d/%s on %s", port.Number(), port.Protocol, address))
	}
	return isClaimed(port.Number(), port.Protocol, claims) || isTakenOn("0.0.0.0") || port.IsClosed() && isTakenOn("127.0.0.1")
}

func isClaimed(number uint16, protocol string, claims []string) bool {
	return project.Service{Claims: []string{project.PrivateClaim(number, protocol)}}.ClaimOn(claims) != ""
}

func freeNumber(protocol string, claims []string) (uint16, bool) {
	for number := uint16(firstDetour); number < firstDetour+detours; number++ {
		if !isClaimed(number, protocol, claims) {
			return number, true
		}
	}
	return 0, false
}
