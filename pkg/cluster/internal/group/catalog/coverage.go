package catalog

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A Coverage says what saves one volume or directory.
type Coverage struct {
	Data    string // its name
	Service string
	// Backup is for people, and begins with "none" if nothing does.
	Backup      string
	IsInherited bool
}

// With returns the project as it would be under another setting for backups.
func (p Project) With(setting *project.ClusterBackup) Project {
	p.Services = slices.Clone(p.Services)
	for i := range p.Services {
		p.Services[i].Inherited = nil
	}
	p.Services = project.Inherit(p.Draft.Group, p.Services, setting)
	return p
}

// Coverage returns one for each place of data, and for each directory or socket of the system that a service writes to.
func (p Project) Coverage() (all []Coverage) {
	add := func(c Coverage) {
		if !slices.ContainsFunc(all, func(other Coverage) bool { return other.Data == c.Data }) {
			all = append(all, c)
		}
	}
	for _, s := range p.Only(p.WithBackups()) {
		b := s.Start().Tasks().Backup
		text := b.When()
		if !b.IsInherited {
			text += ", to the service's own repository"
		}
		for _, data := range s.SavedData() {
			add(Coverage{data, s.Name, text, b.IsInherited})
		}
	}
	for _, s := range p.Services {
		for _, data := range s.WrittenData() {
			add(Coverage{Data: data, Service: s.Name, Backup: "none" + p.whyUnsaved(s, data)})
		}
	}
	for _, s := range p.Services {
		for _, data := range s.Data {
			add(Coverage{Data: data, Service: s.Name, Backup: "none; it is only read"})
		}
		for _, source := range s.SystemMounts() {
			add(Coverage{Data: source, Service: s.Name, Backup: "none; it belongs to the system"})
		}
	}
	return all
}

func (p Project) whyUnsaved(s project.Service, data string) string {
	switch {
	case p.OptsOut(s, data):
		return "; the project leaves it out"
	case s.PerNode:
		return "; each node has its own"
	case project.IsAnonymousVolume(data) && (s.Once || s.Start().Scale() != 1):
		return "; each container has its own"
	}
	return ""
}

// AwaitingDestination returns the data that has no backup only because the cluster has no setting.
func (c *Catalog) AwaitingDestination(p Project) (names []string) {
	if c.Backups != nil {
		return nil
	}
	for _, covered := range p.With(&project.ClusterBackup{}).Coverage() {
		if covered.IsInherited {
			names = append(names, covered.Data)
		}
	}
	return names
}
