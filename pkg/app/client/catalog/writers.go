package catalog

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gives the cluster's backups to the services that have data only in undeclared mounts. No revision says
// which services have such data, so a command asks the nodes. See project.Service.UndeclaredMounts.

// PossibleWriters returns the services of a project that would get backups if they had written to an undeclared mount.
func (c *Catalog) PossibleWriters(p Project) []string {
	p.writers = project.NamesOf(p.Services)
	isOnOneNode := len(c.NodesOfAll(p.Draft.Selector, p.placements())) <= 1
	isPossible := func(s project.Service) bool { return s.InheritsOnlyUndeclared() && (isOnOneNode || len(s.Data) > 0) }
	return project.NamesOf(lists.Filter(p.With(&project.ClusterBackup{}).Services, isPossible))
}

func (p Project) placements() (all []project.Placement) {
	return lists.Map(p.Manifest.Services, func(e project.Entry) project.Placement { return e.Placement })
}

// AddWriters makes some possible writers inherit the backups in all revisions that the Catalog reads from now on.
func (c *Catalog) AddWriters(group string, names ...string) {
	p := c.definitions(group)
	p.writers = append(p.writers, names...)
}

// NoteStored is AddWriters for what the nodes have found. Coverage then also has that.
func (c *Catalog) NoteStored(p Project, found []project.Stored) {
	found = slices.DeleteFunc(slices.Clone(found), func(d project.Stored) bool { return d.Leftover })
	c.definitions(p.Draft.Group).found = found
	for _, name := range c.PossibleWriters(p) {
		if slices.ContainsFunc(found, func(d project.Stored) bool { return d.Kind == project.Undeclared && slices.Contains(d.Services, name) }) {
			c.AddWriters(p.Draft.Group, name)
		}
	}
}

// lendDataNodes says on which node the writers have their data. Place decides all data nodes anew, so no revision gets these.
func (c *Catalog) lendDataNodes(p Project) {
	for i, s := range p.Services {
		if e := &p.Manifest.Services[i]; e.DataNode == (project.DataNode{}) && slices.Contains(p.writers, s.Name) {
			e.DataNode = c.SoleDataNode(p.Draft.Selector, p.placements())
		}
	}
}

// SoleNodeOf returns the node that runs all services of a project, or "".
func (c *Catalog) SoleNodeOf(p Project) string {
	return c.SoleDataNode(p.Draft.Selector, p.placements()).Node
}

// WithWriter returns the project as it would be if a service had written to an undeclared mount.
func (p Project) WithWriter(name string, setting *project.ClusterBackup) Project {
	p.writers = append(slices.Clip(p.writers), name)
	return p.With(setting)
}
