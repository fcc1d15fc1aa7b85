package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Project is a draft of a Compose project, with the definitions of its services.
type Project struct {
	Draft    Draft
	Manifest project.Manifest
	Services []project.Service // in the order of the manifest

	writers []string         // see AddWriters
	found   []project.Stored // see NoteStored
}

// ProjectOf reads the services of a draft.
func (c *Catalog) ProjectOf(ctx context.Context, d Draft) (p Project, err error) {
	if !project.IsManifest(d.Text) {
		return p, fmt.Errorf("%s is no Compose project", c.Words.Subject(d.Group))
	}
	p.Draft = d
	p.Manifest, err = project.ParseManifest(d.Text)
	if err != nil {
		return p, err
	}
	p.Services, err = c.definitions(d.Group).services(ctx, p.Manifest)
	p.writers, p.found = c.definitions(d.Group).writers, c.definitions(d.Group).found
	c.lendDataNodes(p)
	return p, err
}

// Current drafts a revision that changes nothing.
func (c *Catalog) Current(ctx context.Context, group string) (Project, error) {
	if _, _, err := c.History(group); err != nil {
		return Project{}, err
	}
	if c.InEffect(group).Digest == "" {
		return Project{}, fmt.Errorf("%s has no revision in effect; see %s", c.Words.Subject(group), c.Words.Quote("history", group))
	}
	text, err := c.Document(ctx, group, c.InEffect(group))
	if err != nil {
		return Project{}, err
	}
	p, err := c.ProjectOf(ctx, c.Draft(group, text))
	for _, placed := range c.InEffect(group).Services { // which has the data nodes that the coordinator has added
		if at := p.Index(placed.Name); at >= 0 {
			p.Manifest.Services[at].DataNode = placed.DataNode
		}
	}
	c.lendDataNodes(p)
	return p, err
}

// Index returns the place of a service in the manifest, or -1.
func (p Project) Index(name string) int {
	return slices.IndexFunc(p.Services, func(s project.Service) bool { return s.Name == name })
}

// Entry returns the manifest's entry of a service which the project has.
func (p Project) Entry(name string) project.Entry { return p.Manifest.Services[p.Index(name)] }

// HasData reports whether a service of the project keeps data in volumes or directories.
func (p Project) HasData(name string) bool { return len(p.Services[p.Index(name)].Data) > 0 }

// Entries returns the entries of some services, in the order of the manifest.
func (p Project) Entries(names []string) []project.Entry {
	return slices.DeleteFunc(slices.Clone(p.Manifest.Services), func(e project.Entry) bool { return !slices.Contains(names, e.Name) })
}

// Only returns the definitions of some services, in the order of the manifest.
func (p Project) Only(names []string) []project.Service {
	return slices.DeleteFunc(slices.Clone(p.Services), func(s project.Service) bool { return !slices.Contains(names, s.Name) })
}

// WithSharers adds the services that must be on one node with some others, because they share data. It adds none of apart.
func (p Project) WithSharers(named []string, apart ...string) (names []string, err error) {
	names = lists.AppendNew(names, named...)
	for i := 0; i < len(names); i++ {
		at := p.Index(names[i])
		if at < 0 {
			return nil, fmt.Errorf("%s has no service %q", p.Draft.Group, names[i])
		}
		if p.Services[at].PerNode {
			return nil, fmt.Errorf("service %s has data of its own on each node, which cannot be moved", names[i])
		}
		for _, other := range p.Services {
			if staysWith(other, p.Services[at]) && !slices.Contains(apart, other.Name) {
				names = lists.AppendNew(names, other.Name)
			}
		}
	}
	return names, nil
}

// staysWith reports whether one of two services mounts the other's data. A service with per-node volumes has agreed to
// see only what its node has, unless it writes to the very same place.
func staysWith(other, s project.Service) bool {
	if other.PerNode {
		return slices.ContainsFunc(other.Data, func(data string) bool { return slices.Contains(s.Data, data) })
	}
	return other.SharedWith(s) != "" || s.SharedWith(other) != ""
}

// WithBackups names the services that have their own backups, or the cluster's.
func (p Project) WithBackups() []string {
	return project.NamesOf(lists.Filter(p.Services, func(s project.Service) bool { return s.Tasks().Backup != nil }))
}

// Uncovered returns the data of a service that the backups of some services lack.
func (p Project) Uncovered(name string, by []string) []string {
	others := p.Only(by)
	return slices.DeleteFunc(slices.Clone(p.Services[p.Index(name)].Data), func(data string) bool {
		return slices.ContainsFunc(others, func(s project.Service) bool { return slices.Contains(s.SavedData(), data) })
	})
}

// hasPlacement reports whether the project's files say where its services run.
func (p Project) hasPlacement() bool {
	return slices.ContainsFunc(p.Services, func(s project.Service) bool {
		return len(p.Entry(s.Name).Constraints) > 0 || s.Lock != nil || s.PerNode || s.IsGlobal()
	})
}
