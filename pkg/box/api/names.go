package api

import (
	"maps"
	"net/http"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/engine"
)

// namedEndpoints returns a container's networks with all the DNS names that it has on the
// user-defined ones. Before API 1.45 the aliases include the short ID and the host name.
func namedEndpoints(r *http.Request, record *engine.Record) map[string]*network.EndpointSettings {
	all := maps.Clone(record.Networks)
	implicit := []string{record.ID[:min(12, len(record.ID))], record.Config.Hostname}
	for name, stored := range all {
		if stored == nil {
			continue
		}
		shown := *stored
		all[name] = &shown
		hasDNS := container.NetworkMode(name).IsUserDefined() && !record.More.Outside
		if !hasDNS {
			shown.DNSNames = nil
			continue
		}
		shown.DNSNames = distinctNames([]string{record.Name}, stored.Aliases, implicit)
		if older(r, 45) {
			shown.Aliases = distinctNames(stored.Aliases, implicit)
		}
	}
	return all
}

// distinctNames joins lists in their order, without empty and repeated names.
func distinctNames(groups ...[]string) []string {
	given := lists.Filter(slices.Concat(groups...), func(name string) bool { return name != "" })
	return lists.AppendNew([]string(nil), given...)
}
