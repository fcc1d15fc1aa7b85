package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// CheckReleases refuses a cluster in which a node is up with a release before version.Previous.
// Nothing else in this layer allows for such a node, which would accept settings and not obey them.
func (c *Catalog) CheckReleases() error {
	for _, node := range slices.Sorted(maps.Keys(c.Live)) {
		if err := c.checkRelease(node); err != nil {
			return err
		}
	}
	return nil
}

// checkRelease takes a node that is up.
func (c *Catalog) checkRelease(node string) error {
	if c.Live[node].Compose < project.BaseAbility {
		return fmt.Errorf("cannot work with %s: %w", node, version.ErrTooOld)
	}
	return nil
}

// checkAbilities refuses what a node of a service cannot do, because it is down, lacks an address, or lacks an ability.
func (c *Catalog) checkAbilities(d Draft, pl placement.Request) error {
	for i, s := range pl.Services {
		for _, n := range pl.NodesOf(i) {
			can, isUp := c.Live[n.Name]
			switch ignored := s.IgnoredAt(can.Compose); {
			case isUp && ignored != "":
				return fmt.Errorf("service %s has %s, which the release on %s would ignore; upgrade that node first", s.Name, ignored, n.Name)
			case d.Consents.Adopt != "" && !isUp && len(s.Data) > 0:
				return fmt.Errorf("service %s cannot adopt data on %s, which is down; wait for that node", s.Name, n.Name)
			case s.HasPrivatePorts() && len(pl.Nodes) > 1 && !n.Address.Is4() && !n.SecondAddress.Is4():
				return fmt.Errorf("service %s has private ports, which need IPv4, and %s has no such address; publish them with an address, as in '[::]:5432:5432', and use the firewall", s.Name, n.Name)
			}
		}
	}
	return nil
}
