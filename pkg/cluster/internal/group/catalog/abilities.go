package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/placement"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// checkAbilities refuses the settings that a node of a service would accept, and not obey.
func (c *Catalog) checkAbilities(pl placement.Request) error {
	for i, s := range pl.Services {
		for _, n := range pl.NodesOf(i) {
			can, isUp := c.Live[n.Name]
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

// checkTimers refuses a schedule that a node of release 0.4.0 would ignore, or whose runs such a replica would not record.
func (c *Catalog) checkTimers(pl placement.Request) error {
	for i, s := range pl.Services {
		if s.Tasks().When() == "" {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(c.Live)) {
			runsIt := pl.Selector.Matches(c.Nodes[name].Labels) && pl.Entries[i].Matches(c.Nodes[name].Labels)
			isConcerned := c.Nodes[name].Replica || runsIt
			if isConcerned && c.Live[name].Compose < project.Stopping {
				return fmt.Errorf("the %s of service %s needs release 0.5.0 on its nodes and on all replicas; update %s first", s.Tasks().Kind(), s.Name, name)
			}
			if runsIt && c.isOf050(name) && hasLaterSettings(s.Tasks()) {
				return fmt.Errorf("the %s of service %s has settings that release 0.5.0 would ignore; update %s first", s.Tasks().Kind(), s.Name, name)
			}
		}
	}
	return nil
}

func hasLaterSettings(t project.Tasks) bool {
	if b := t.Backup; b != nil {
		return b.Timing != project.Timing{} || len(b.Files) > 0 || b.TrialInterval > 0 || b.MisreadPassword != ""
	}
	return t.Job.Timing != project.Timing{}
}
