package firewall

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file turns "allow deployed" into rules for the ports of the node's Compose groups. They come from
// the assignments, which a trial writes and reverts, so they need no record of their own.

func isDeployed(r rules.Rule) bool { return r.Deployed }

// withoutGroups undoes withGroups.
func withoutGroups(list []rules.Rule) []rules.Rule {
	return slices.DeleteFunc(slices.Clone(list), func(r rules.Rule) bool { return r.Group != "" })
}

// withGroups appends the rules that "allow deployed" stands for now.
func (h Host) withGroups(list []rules.Rule) []rules.Rule {
	all := slices.Clone(list)
	if !slices.ContainsFunc(list, isDeployed) {
		return all
	}
	for _, l := range projectdir.Locals(h.Root) {
		// What cannot be read opens nothing, and the group's status reports it.
		assignment, _ := l.Assignment()
		for _, assigned := range assignment.Services {
			service, _ := l.Definition(assigned.DefinitionID)
			all = append(all, serviceRules(list, l.Group, service, service.Ports())...)
		}
	}
	return all
}

// FollowGroups opens and closes ports after an assignment has changed. It does not read the firewall's
// files, in which an edit may be half done.
func (h Host) FollowGroups() error {
	if h.LoadedAt().IsZero() {
		return nil
	}
	return h.follow(withoutGroups)
}

// follow replaces the loaded rules by those that base derives from them and those of the groups, unless they are the same.
func (h Host) follow(base func(loaded []rules.Rule) []rules.Rule) error {
	return h.locked(func() error {
		list, err := h.loaded()
		if err != nil {
			return err
		}
		wanted := h.withGroups(base(list))
		if slices.EqualFunc(list, wanted, isSameRule) {
			return nil
		}
		return h.write(wanted)
	})
}

func isSameRule(a, b rules.Rule) bool { return a.Group == b.Group && a.String() == b.String() }

// Foresee returns the rules that a service would add, and a warning if some of its ports would stay closed.
func (h Host) Foresee(group string, s project.Service) (added []string, warning string, err error) {
	list, err := h.loaded()
	if err != nil || !slices.ContainsFunc(list, isDeployed) {
		return nil, "", err
	}
	// A private port with a random number is how the proxy reaches a service, and nothing for a user to decide.
	chosen := slices.DeleteFunc(s.Ports(), func(p project.Port) bool { return p.IsPrivate() && p.Published == "" })
	for _, r := range serviceRules(list, group, s, chosen) {
		if !slices.ContainsFunc(list, func(loaded rules.Rule) bool { return isSameRule(loaded, r) }) {
			added = append(added, r.String())
		}
	}
	for _, port := range s.Ports() {
		if _, isFixed := portRule(s, port); !isFixed && !hostAddress(port).IsLoopback() {
			warning = fmt.Sprintf("publishes its port %d under a random number, which the firewall does not open; write \"%[1]d:%[1]d\"", port.Target)
		}
	}
	return added, warning, nil
}

// serviceRules gives published ports the sources of each "allow deployed". Private ports are always for the cluster alone.
func serviceRules(list []rules.Rule, group string, s project.Service, ports []project.Port) (all []rules.Rule) {
	for _, port := range ports {
		r, isFixed := portRule(s, port)
		r.Group, r.Origin = group, rules.Origin{File: group + "/" + s.Name}
		address := hostAddress(port)
		switch {
		case !isFixed:
		case port.IsPrivate():
			r.Nodes, r.Containers = new(labels.Selector), true
			all = addPorts(all, r)
		case address.IsLoopback():
		default:
			if !address.IsUnspecified() {
				r.To = address
			}
			for _, setting := range list {
				if setting.Deployed {
					r.Networks, r.Nodes, r.Containers, r.Interface = setting.Networks, setting.Nodes, setting.Containers, setting.Interface
					all = addPorts(all, r)
				}
			}
		}
	}
	return all
}

// hostAddress returns the zero value for a port that names none.
func hostAddress(port project.Port) netip.Addr {
	address, _ := netip.ParseAddr(strings.Trim(port.HostIP, "[]"))
	return address.Unmap().WithZone("")
}

// portRule returns a rule with only the protocol and the node's port, unless the engine chooses that.
// A private port then gets all that the engine could choose.
func portRule(s project.Service, port project.Port) (r rules.Rule, isFixed bool) {
	number := port.Published
	if s.NetworkMode() == "host" { // nothing is translated
		number = fmt.Sprint(port.Target)
	}
	if port.IsPrivate() && cmp.Or(number, "0") == "0" {
		number = fmt.Sprintf("%d-%d", privateport.FirstChosen, privateport.LastChosen)
	}
	parsed, _ := rules.Parse("", "allow "+cmp.Or(port.Protocol, "tcp")+" "+number)
	if len(parsed) != 1 || len(parsed[0].Ports) != 1 {
		return r, false
	}
	return rules.Rule{Protocols: parsed[0].Protocols, Ports: parsed[0].Ports}, true
}

// addPorts merges a rule with one range into another that differs only in its ports. Compose lists each port of a range.
func addPorts(all []rules.Rule, r rules.Rule) []rules.Rule {
	added := r.Ports[0]
	at := slices.IndexFunc(all, func(other rules.Rule) bool {
		other.Ports = r.Ports
		return reflect.DeepEqual(other, r)
	})
	if at < 0 {
		r.Ports = []rules.PortRange{added}
		return append(all, r)
	}
	ports := all[at].Ports
	last := &ports[len(ports)-1]
	switch {
	case last.Last == added.First-1:
		last.Last = added.Last
	case !slices.Contains(ports, added):
		all[at].Ports = append(ports, added)
	}
	return all
}
