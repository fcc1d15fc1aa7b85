package catalog

import (
	"cmp"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Coverage says what saves one volume or directory.
type Coverage struct {
	Data    string // its name
	Service string
	// Backup is for people, and begins with "none" if nothing does.
	Backup      string
	IsInherited bool

	isSaved, isOnlyRead, isVolume bool
}

// With returns the project as it would be under another setting for backups.
func (p Project) With(setting *project.ClusterBackup) Project {
	p.Services = slices.Clone(p.Services)
	for i := range p.Services {
		p.Services[i].Inherited = nil
	}
	p.Services = project.Inherit(p.Draft.Group, p.Services, setting, p.writers...)
	return p
}

// Coverage returns an entry for each place of data, and for each directory or socket of the system that a service writes to.
// After NoteStored it also has what only the nodes can tell.
func (p Project) Coverage() (all []Coverage) {
	add := func(c Coverage) {
		if !slices.ContainsFunc(all, func(other Coverage) bool { return other.Data == c.Data }) {
			all = append(all, c)
		}
	}
	for _, d := range p.found {
		if c, isNews := p.coverageOfFound(d); isNews {
			add(c)
		}
	}
	for _, s := range p.Only(p.WithBackups()) {
		for _, data := range s.SavedData() {
			add(savedBy(s, data))
		}
	}
	for _, s := range p.Services {
		for _, data := range s.WrittenData() {
			add(Coverage{Data: data, Service: s.Name, Backup: "none" + p.whyUnsaved(s, data)})
		}
	}
	for _, s := range p.Services {
		for _, data := range s.Data {
			add(p.coverageOfRead(s, data))
		}
		for _, source := range s.SystemMounts() {
			add(Coverage{Data: source, Service: s.Name, Backup: ofSystem})
		}
	}
	return all
}

// coverageOfRead is for data that no service writes to, and that no backup has.
func (p Project) coverageOfRead(s project.Service, data string) Coverage {
	c := Coverage{Data: data, Service: s.Name, Backup: "none; it is only read", isOnlyRead: true, isVolume: slices.Contains(s.OnlyReads(), data)}
	if !c.isVolume {
		return c
	}
	wouldSave := func(other project.Service) bool {
		return other.Inherited != nil && slices.Contains(other.Inherited.Reads, data)
	}
	lacksOnlyDestination := slices.ContainsFunc(p.With(&project.ClusterBackup{}).Services, wouldSave)
	if why := p.whyUnsaved(s, data); why != "" || lacksOnlyDestination {
		c.Backup = "none" + why
	}
	return c
}

const ofSystem = "none; it belongs to the system"

// IsSaved reports whether some backups are meant to have the data.
func (c Coverage) IsSaved() bool { return c.isSaved }

// IsAnothers reports whether the application only reads some data, which is a path of the node or another application's volume.
func (c Coverage) IsAnothers(d project.Stored) bool {
	return d.IsNamed(c.Data) && c.isOnlyRead && (!c.isVolume || d.IsBorrowed)
}

func savedBy(s project.Service, data string) Coverage {
	b := s.Start().Tasks().Backup
	text := b.When()
	if !b.IsInherited {
		text += ", to the service's own repository"
	}
	if len(s.DumpedData()) > 1 && !s.SavesAsRead(data) {
		text += "; only what its dump has"
	}
	return Coverage{Data: data, Service: s.Name, Backup: text, IsInherited: b.IsInherited, isSaved: true}
}

// coverageOfFound returns false if the definitions tell as much.
func (p Project) coverageOfFound(d project.Stored) (_ Coverage, isNews bool) {
	users := p.Only(d.Services)
	if len(users) == 0 {
		return Coverage{}, false
	}
	c := Coverage{Data: cmp.Or(cmp.Or(d.DataNames...), d.Name), Service: users[0].Name}
	switch d.Kind {
	case project.InContainer:
		c.Backup = "none; it is in no mount, and is lost when the container is replaced"
	case project.Unmanaged:
		c.Backup = "none; " + c.Service + " has the engine's socket, and no backup has the containers and volumes that it creates there"
	case project.OfSystem:
		c.Backup = ofSystem
	case project.OnNetwork:
		c.Backup = "none; it is on a network file system"
		return c, !slices.ContainsFunc(users, hasOwnDump)
	case project.Undeclared:
		return p.coverageOfUndeclared(c, users), true
	}
	return c, c.Backup != ""
}

func hasOwnDump(s project.Service) bool {
	b := s.Tasks().Backup
	return b != nil && len(b.Dump) > 0
}

func (p Project) coverageOfUndeclared(c Coverage, users []project.Service) Coverage {
	name := path.Clean(c.Data) // as the definitions have it
	for _, s := range users {
		b := s.Tasks().Backup
		if b != nil && len(b.Dump) == 0 && !slices.Contains(b.Leaves, name) {
			return savedBy(s, c.Data)
		}
	}
	s := users[0]
	c.Backup = "none" + p.whyUnsaved(s, name)
	switch {
	case c.Backup != "none":
	case hasOwnDump(s):
		c.Backup += "; its service saves only its dump"
	case len(s.Data) == 0 && !slices.Contains(p.writers, s.Name):
		c.Backup += "; the application runs on several nodes, and nothing ties this to one; keep it in a volume"
	}
	return c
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
