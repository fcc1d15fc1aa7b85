package workload

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds who is on the node's networks: the services of its groups, and the containers that were started by hand.

// Members returns the members of all networks. It never starts boxd.
func (n Node) Members(ctx context.Context) (neighbours.Node, error) {
	w := NewWatch(n)
	facts, err := w.facts(ctx, false, time.Now())
	if err != nil {
		return nil, err
	}
	return w.members(facts.Containers), nil
}

func (w *Watch) members(containers []container.InspectResponse) neighbours.Node {
	described := map[string]project.Member{}
	defer func() { w.described = described }()
	describe := func(key string, read func() project.Member) project.Member {
		m := w.described[key]
		if m.Service == "" {
			m = read()
		}
		described[key] = m
		return m
	}
	var all neighbours.Node
	for _, l := range projectdir.Locals(string(w.Root)) {
		a, _ := l.Assignment() // the census reports what is damaged
		for _, assigned := range a.Services {
			all = append(all, describe(l.Group+"/"+assigned.DefinitionID, func() project.Member {
				s, _ := l.Definition(assigned.DefinitionID) // likewise
				return s.Member(l.Group)
			}))
		}
	}
	for _, c := range containers {
		if c.State.Running && c.Config.Labels[oneOffLabel] != "True" {
			all = withContainer(all, describe(c.ID+c.Name, func() project.Member { return memberOf(c) }), c)
		}
	}
	return all
}

// memberOf describes a container without its networks, which can change while it runs.
func memberOf(c container.InspectResponse) project.Member {
	labels := c.Config.Labels
	m := project.Member{Application: cmp.Or(labels[project.GroupLabel], labels[projectLabel]), Service: labels[serviceLabel], IsByHand: true}
	if m.Application == "" || m.Service == "" {
		m.Application, m.Service = "", strings.TrimPrefix(c.Name, "/")
	}
	command := strings.Join(slices.Concat(c.Config.Entrypoint, c.Config.Cmd), " ")
	m.Uses = project.HostsIn(command + "\n" + strings.Join(c.Config.Env, "\n"))
	keys := slices.Collect(maps.Keys(labels))
	for _, variable := range c.Config.Env {
		name, _, _ := strings.Cut(variable, "=")
		keys = append(keys, name)
	}
	image := project.Service{Images: []project.Image{{Name: c.Config.Image}}}.Repository()
	m.Role = project.RoleOf(m.Service, image, keys)
	return m
}

// withContainer adds a container's networks to the member that it belongs to, or to a new member.
func withContainer(all neighbours.Node, own project.Member, c container.InspectResponse) neighbours.Node {
	at := slices.IndexFunc(all, func(m project.Member) bool { return m.Application == own.Application && m.Service == own.Service })
	if at < 0 {
		own.Links = map[string]string{}
		at, all = len(all), append(all, own)
	}
	m := &all[at]
	m.Endpoints = slices.Clone(m.Endpoints) // the watch keeps the original
	for _, network := range slices.Sorted(maps.Keys(c.NetworkSettings.Networks)) {
		settings := c.NetworkSettings.Networks[network]
		if settings == nil || !project.HasDNS(network) {
			continue
		}
		i := slices.IndexFunc(m.Endpoints, func(e project.Endpoint) bool { return e.Network == network })
		if i < 0 {
			i, m.Endpoints = len(m.Endpoints), append(m.Endpoints, project.Endpoint{Network: network, IsGuest: true})
		}
		e := &m.Endpoints[i]
		e.Priority, e.Gateways = settings.GwPriority, &project.Gateways{IPv4: settings.Gateway.IsValid(), IPv6: settings.IPv6Gateway.IsValid()}
		names := strings.Join(slices.Concat(e.Names, settings.Aliases, []string{strings.TrimPrefix(c.Name, "/"), c.Config.Hostname}), " ")
		e.Names = slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ToLower(names))))
		if m.IsByHand {
			addLinks(m, settings.Links)
		}
	}
	return all
}

func addLinks(m *project.Member, links []string) {
	for _, link := range links {
		target, alias, _ := strings.Cut(strings.ToLower(link), ":")
		alias = cmp.Or(alias, target)
		m.Links[alias], m.Uses = target, append(slices.Clone(m.Uses), alias)
	}
}

// misleadingNames returns a finding for each conflict. It names no service, because the service itself works.
func misleadingNames(members neighbours.Node) (all []finding.Finding) {
	for _, c := range members.Conflicts() {
		f := finding.Finding{Kind: finding.Name, Cause: c.Text()}
		f.Name = c.Name + " in " + cmp.Or(c.Client.Application, c.Client.Service)
		if !c.Client.IsByHand {
			f.Application = c.Client.Application
		}
		if c.IsLatent {
			f.Severity = finding.Warning
		}
		f.Remedy.Next = finding.OnNode("docker", "network", "inspect", c.Network)
		all = append(all, f)
	}
	return finding.Limit(all, "names", "%d more names can mislead their clients")
}
