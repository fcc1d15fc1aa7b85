package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
)

// This file finds the clients of the services that a change touches.

// A Client is another application that uses a service which a plan touches.
type Client struct {
	Application string
	// Health is what works in it before the change.
	Health judge.Health
	// IsExcused says that its failure is only a warning, as when the plan takes a service away from it.
	IsExcused bool
}

// needsFor returns the needs that other applications have for a service now.
func (f Facts) needsFor(service string) []neighbours.Need {
	return slices.DeleteFunc(f.needs(f.Now), func(need neighbours.Need) bool {
		return need.Server.Application != f.Now.Name || need.Server.Service != service
	})
}

// TouchedClients names the applications whose health the plan needs in WorkingClients.
func (f Facts) TouchedClients() (names []string) {
	changes := Compare(f.Now, f.Wanted)
	for _, now := range f.Now.Services {
		at := slices.Index(f.Wanted.names(), now.Name)
		if at >= 0 && len(changes[at].Changes) == 0 && !goesDown(f, f.Wanted.Services[at], f.Saves) {
			continue
		}
		for _, need := range f.needsFor(now.Name) {
			if !need.Client.IsByHand {
				names = append(names, without([]string{need.Client.Application}, names)...)
			}
		}
	}
	return names
}

// clients excuses all during a move from another host, which must not be undone for the sake of a rehearsed neighbour.
func clients(f Facts) (all []Client) {
	var deprived []string
	for node := range f.Neighbours {
		after := f.membersOn(node, f.Wanted)
		for _, need := range f.membersOn(node, f.Now).Needs() {
			if need.Server.Application == f.Now.Name && isLikely(need) && !after.Meets(need, f.Wanted.Name) {
				deprived = append(deprived, need.Client.Application)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.WorkingClients)) {
		all = append(all, Client{Application: name, Health: f.WorkingClients[name], IsExcused: slices.Contains(deprived, name) || f.Old != nil})
	}
	return all
}

// ownClients lists the services of the application that go on running, and use a service or depend on it.
func (f Facts) ownClients(server string) string {
	names := f.Wanted.NamesWhere(func(s Service) bool {
		if s.Name == server || !s.KeepsRunning() {
			return false
		}
		m := s.Member(f.Wanted.Name)
		return slices.Contains(slices.Concat(m.Uses, m.Awaits), strings.ToLower(server))
	})
	return english.WordSeries(names, "and")
}
