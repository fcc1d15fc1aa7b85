package decide

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

func attached(containers state.Containers, n state.Network) state.Containers {
	return containers.Where(func(c *state.Container) bool { return slices.Contains(c.Networks, n.Name) })
}

func isOn(s spec.Service, name string) bool {
	return slices.ContainsFunc(s.Networks, func(n spec.Network) bool { return n.Name == name })
}

func isBuiltIn(name string) bool { return name == "bridge" || name == "host" || name == "none" }

// A networkPlanner creates and replaces the project's networks, and follows the DNS names on them.
type networkPlanner struct {
	facts      *state.Facts
	request    *request
	report     *report
	containers *containerView
	ops        *operationList
	comparison *comparer
	migrations *migrationGuard

	kept []state.Network // outdated, but still in use
}

func (p *networkPlanner) network(name string) (state.Network, bool) {
	return lists.Find(p.facts.Networks, func(n state.Network) bool { return n.Name == name })
}

// guestsOn returns the names of the containers on a network that are not the group's services. A container
// that does not run counts too: it could not start on a network that was replaced.
func (p *networkPlanner) guestsOn(n state.Network) (names []string) {
	for _, c := range attached(p.facts.Others, n) {
		if !p.containers.isOwn(c) || c.IsActive {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return names
}

// isRemoved reports whether a network gives up its subnets before the plan creates any.
func (p *networkPlanner) isRemoved(n state.Network) bool {
	return n.IsOutdated && len(p.guestsOn(n)) == 0
}

// isCreated reports whether the plan has to create a network.
func (p *networkPlanner) isCreated(wanted spec.Network) bool {
	found, exists := p.network(wanted.Name)
	return !isBuiltIn(wanted.Name) && (!exists || p.isRemoved(found))
}

// subnetsNeeded returns how many more subnets of the engine's pools the project has after the plan.
func (p *networkPlanner) subnetsNeeded() int {
	created := map[string]bool{}
	for _, s := range p.request.Services {
		for _, n := range s.Networks {
			if n.NeedsSubnet && p.isCreated(n) {
				created[n.Name] = true
			}
		}
	}
	return len(created) - lists.Count(p.facts.Networks, p.isRemoved)
}

// checkSubnets refuses a service with a new network for which the engine would find no addresses, or which would cut the node off.
func (p *networkPlanner) checkSubnets(s spec.Service) {
	for _, wanted := range s.Networks {
		if !p.isCreated(wanted) {
			continue
		}
		p.checkHidden(s, wanted)
		for _, other := range p.facts.Networks {
			for _, subnet := range wanted.Subnets {
				if slices.ContainsFunc(other.Subnets, subnet.Overlaps) && !p.isRemoved(other) {
					p.report.refusef(s.Name, "needs the subnet %s for the network %s, which overlaps that of the network %s; choose another subnet, or leave ipam out", subnet, wanted.Name, other.Name)
				}
			}
		}
		if free := p.facts.FreeSubnets; wanted.NeedsSubnet && free != nil && p.subnetsNeeded() > *free {
			p.report.refusef(s.Name, "needs a subnet for the network %s, but the node has %d left, and the project needs %d; "+
				"remove unused networks with 'docker network prune', or add default-address-pools to the node's /etc/docker/daemon.json", wanted.Name, *free, p.subnetsNeeded())
			return
		}
	}
}

func (p *networkPlanner) checkHidden(s spec.Service, wanted spec.Network) {
	if p.facts.Host == nil {
		return
	}
	for _, subnet := range wanted.Bridged {
		if err := p.facts.Host.CheckBridge(hostnet.Bridge{Device: wanted.Options["com.docker.network.bridge.name"], Subnet: subnet.Masked()}); err != nil {
			p.report.refusef(s.Name, "needs the network %s, but %v; choose another subnet, or leave ipam out", wanted.Name, err)
		}
	}
}

// planNetworks creates the external networks that nobody has, and removes the outdated networks, which Compose then creates anew.
func (p *networkPlanner) planNetworks() {
	for _, s := range p.request.Services {
		for _, n := range s.Networks {
			_, exists := p.network(n.Name)
			if n.External && !n.HasAddress && !exists && !isBuiltIn(n.Name) {
				p.ops.prepare = append(p.ops.prepare, CreateNetwork{n.Name})
			}
		}
	}
	for _, n := range p.facts.Networks {
		if n.IsOutdated {
			p.replaceNetwork(n)
		}
	}
}

func (p *networkPlanner) replaceNetwork(n state.Network) {
	guests := strings.Join(p.guestsOn(n), ", ")
	users := state.Without(p.request.Services, func(s spec.Service) bool { return !isOn(s, n.Name) }) // the network has no users after a rename
	switch {
	case len(p.migrations.running) > 0:
		p.migrations.postpone()
		p.kept = append(p.kept, n)
	case guests == "":
		p.ops.remove(attached(p.containers.remaining, n))
		p.ops.prepare = append(p.ops.prepare, RemoveNetwork{Network: n})
	case len(users) == 0: // the old network stays for its guests
		p.ops.remove(attached(p.containers.remaining, n))
	default:
		p.kept = append(p.kept, n)
		for _, s := range users {
			if p.request.checks(s) {
				p.report.refusef(s.Name, "needs the network %s with other options, but it is in use by %s; give the network a new name, or remove those containers first", n.Name, guests)
			} else {
				p.report.notef(s.Name, "keeps the options of the network %s, because it is in use by %s", n.Name, guests)
			}
		}
	}
}

func hasName(s spec.Service, name string) bool {
	return name == s.Name || name == s.ContainerName || slices.ContainsFunc(s.Networks, func(n spec.Network) bool { return slices.Contains(n.Aliases, name) })
}

// inheritedName returns a DNS name that a service takes over from another service, or "". Addresses stay with their service.
func (p *networkPlanner) inheritedName(s spec.Service) string {
	for _, c := range p.facts.Containers {
		owner, stays := p.request.Find(c.Service)
		for _, name := range c.Aliases {
			if hasName(s, name) && (!stays || !hasName(owner, name)) {
				return name
			}
		}
	}
	return ""
}

// knowsOldAddress reports whether a service's containers stay, although they may have resolved such a name once.
func (p *networkPlanner) knowsOldAddress(s spec.Service) bool {
	return s.Lock == nil && slices.ContainsFunc(s.Dependencies, func(d spec.Dependency) bool {
		other, isHere := p.request.Find(d.Name)
		return isHere && p.inheritedName(other) != "" && p.comparison.isCurrent(s)
	})
}
