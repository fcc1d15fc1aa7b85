package oldsite

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Members returns the running containers of all projects, as the old host's networks see them.
func (s *Site) Members() (all []project.Member) {
	for _, c := range slices.Concat(s.Containers, s.Others) {
		if !c.IsActive {
			continue
		}
		m := project.Member{Application: c.Labels[projectLabel], Service: cmp.Or(c.Service, c.Name)}
		m.Uses = project.HostsIn(strings.Join(c.Args, " ") + "\n" + strings.Join(c.Env, "\n"))
		image := project.Service{Images: []project.Image{{Name: c.Image.Name}}}.Repository()
		m.Role = project.RoleOf(m.Service, image, slices.Collect(maps.Keys(c.Labels)))
		for _, network := range slices.Sorted(maps.Keys(c.Aliases)) {
			names := strings.Fields(strings.ToLower(c.Name + " " + strings.Join(c.Aliases[network], " ")))
			if project.HasDNS(network) {
				m.Endpoints = append(m.Endpoints, project.Endpoint{Network: network, Names: names, IsGuest: true})
			}
		}
		all = append(all, m)
	}
	return all
}
