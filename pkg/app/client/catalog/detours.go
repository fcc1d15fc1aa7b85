package catalog

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// addDetours gives a private port another number on the nodes if another group has its own there.
func (c *Catalog) addDetours(ctx context.Context, draft Draft, pl placement.Request) (err error) {
	if !slices.ContainsFunc(pl.Services, project.Service.HasPrivatePorts) {
		return nil
	}
	for _, d := range pl.Detours(c.claimsOfOthers(ctx, draft)) {
		var owners []string
		for i, s := range pl.Services {
			if slices.Contains(s.Claims, project.PrivateClaim(d.From, d.Protocol)) {
				owners = append(owners, s.Name)
				pl.Entries[i].Balanced = false // so that the clients beside it need no detour
			}
		}
		for i, s := range pl.Services {
			pl.Services[i] = s.WithDetour(d, owners...)
			pl.Entries[i].DefinitionID, err = c.definitions(draft.Group).addService(pl.Services[i])
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// claimsOfOthers returns them by node. It leaves out the groups that the caller cannot read; the node then reports the port as taken.
func (c *Catalog) claimsOfOthers(ctx context.Context, d Draft) map[string][]string {
	claims := map[string][]string{}
	for name := range c.Groups {
		for _, r := range c.inUse(name) {
			isReadable := c.allowed == nil || slices.Contains(c.allowed, name)
			if !isReadable || name == d.Group || name == d.Consents.Adopt || len(r.Services) == 0 {
				continue
			}
			m, _ := c.Manifest(ctx, name, r)
			services, _ := c.definitions(name).services(ctx, m)
			for i, s := range services {
				for _, node := range c.NodesFor(r.Selector, m.Services[i].Placement) {
					claims[node] = append(claims[node], s.Claims...)
				}
			}
		}
	}
	return claims
}
