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
			isEarlier := isUp && can.Compose < project.Concurrent
			switch {
			case c.Adopt != "" && !isUp && len(s.Data) > 0:
				return fmt.Errorf("service %s cannot adopt data on %s, which is down; wait for that node", s.Name, n.Name)
			case c.Adopt != "" && isUp && can.Compose < project.Guarding:
				return fmt.Errorf("the release of %s cannot adopt a project; update that node first", n.Name)
			case isEarlier && s.Archive != nil:
				return fmt.Errorf("service %s has more files than release 0.5.0 takes; update %s first", s.Name, n.Name)
			case isEarlier && len(s.Detours()) > 0:
				return fmt.Errorf("another group has the same private port, and under release 0.5.0 service %s would connect to that; update %s first", s.Name, n.Name)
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
