package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/app/neighbours"
)

// This file has the risks of moving in from a host that is no node.

// An OldProject is a Compose project that Docker runs there.
type OldProject struct {
	Host     string
	IsActive bool
	// Rehearses says that it starts again after the last pass.
	Rehearses bool
	// Left has the data that stays behind, and Variables the variables that differ from the old container's, both by service.
	Left, Variables map[string][]string
	// Elsewhere names the domains that do not lead to the proxy yet.
	Elsewhere []string
	// Containers are all that the host has, also in other projects.
	Containers []oldproxy.Container
	// Members are the running containers on the host's networks. The project's own have the application Name.
	Members neighbours.Node
	Name    string
}

func risksOfMovingIn(f Facts) (all []Risk) {
	old := f.Old
	if old == nil {
		return nil
	}
	switch {
	case old.IsActive && old.Rehearses:
		all = append(all, Risk{Kind: OldPauses, Detail: old.Host})
		if f.Wanted.reachesOut() {
			all = append(all, Risk{Kind: RunsTwice, Detail: old.Host})
		}
	case old.IsActive:
		all = append(all, Risk{Kind: OldStops, Detail: old.Host})
	}
	needs := map[string][]neighbours.Need{}
	for _, need := range old.Members.Needs() {
		if need.Server.Application == old.Name && isLikely(need) {
			needs[need.Server.Service] = append(needs[need.Server.Service], need)
		}
	}
	for _, service := range slices.Sorted(maps.Keys(needs)) {
		all = append(all, Risk{Kind: OldClientsLose, Service: service, Object: old.Host, Detail: printable(describeClients(needs[service]))})
	}
	for _, domain := range old.Elsewhere {
		if !old.Rehearses {
			all = append(all, Risk{Kind: DomainElsewhere, Object: domain})
		}
	}
	for service, places := range old.Left {
		for _, place := range places {
			all = append(all, Risk{Kind: DataGivenUp, Service: service, Object: place, Detail: old.Host})
		}
	}
	for service, names := range old.Variables {
		all = append(all, Risk{Kind: VariablesDiffer, Service: service, Object: strings.Join(names, ", "), Detail: old.Host})
	}
	slices.SortStableFunc(all, func(a, b Risk) int { return strings.Compare(a.Service, b.Service) })
	return all
}
