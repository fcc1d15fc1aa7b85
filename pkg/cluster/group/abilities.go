package group

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/placement"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// checkAbilities refuses the settings that a node of a service would accept, and not obey.
func (c *Catalog) checkAbilities(pl placement.Request) error {
	for i, s := range pl.Services {
		for _, n := range pl.NodesOf(i) {
			can, isUp := c.live[n.Name]
			isOld := isUp && can.Compose < project.Stopping
			switch {
			case isOld && s.StartsFirst():
				return fmt.Errorf("service %s has 'order: start-first', which release 0.4.0 ignores; update %s first", s.Name, n.Name)
			case isOld && s.HasPrivatePorts():
				return fmt.Errorf("service %s has private ports, which no other node could reach under release 0.4.0; update %s first", s.Name, n.Name)
			case s.HasPrivatePorts() && !n.Address.Is4() && !n.SecondAddress.Is4():
				return fmt.Errorf("service %s has private ports, which need IPv4, and %s has no such address; use ports and the firewall", s.Name, n.Name)
			}
		}
	}
	return nil
}
