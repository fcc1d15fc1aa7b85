// Package projectdir reads and writes the files that a node keeps of its Compose projects. The helper process
// and noded write them. boxd, the firewall and the updater only read them. Package project has their formats.
package projectdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Local is a group's project on the node that has this root directory.
type Local struct{ Root, Group string }

// Locals returns the projects that a node has, or had.
func Locals(root string) []Local {
	entries, _ := os.ReadDir(filepath.Join(root, project.DataDir)) // it is missing until the first project
	return lists.Map(entries, func(entry os.DirEntry) Local { return Local{root, entry.Name()} })
}

// Path returns a file in the project's directory.
func (l Local) Path(names ...string) string {
	return filepath.Join(l.Root, project.DataDir, l.Group, filepath.Join(names...))
}

// DefinitionPath returns the file of a definition.
func (l Local) DefinitionPath(id string) string { return l.Path("parts", id) }

// Assignment has no services if the node is not in the group.
func (l Local) Assignment() (project.Assignment, error) {
	var a project.Assignment
	err := jsonfile.Read(filepath.Join(l.Root, project.AssignmentPath(l.Group)), &a)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err != nil {
		return a, fmt.Errorf("cannot read the services of group %s: %w", l.Group, err)
	}
	return a, nil
}

// Service reads a definition that the node has.
func (l Local) Service(id string) (project.Service, error) {
	s, err := l.Definition(id)
	if err != nil || s.Archive == nil {
		return s, err
	}
	contents, err := os.ReadFile(l.Path(originalsDir, id+contentsSuffix))
	if err != nil {
		return project.Service{}, err
	}
	return s.WithContents(contents)
}

// Definitions returns the assigned services without the contents of their files. It leaves out a service that cannot be read.
func (l Local) Definitions(a project.Assignment) (services []project.Service) {
	for _, assigned := range a.Services {
		if s, err := l.Definition(assigned.DefinitionID); err == nil { // package census reports what is damaged
			s.Files = nil
			services = append(services, s)
		}
	}
	return services
}

// Hidden is HiddenOf for all definitions that the node has.
func (l Local) Hidden() []string {
	entries, _ := os.ReadDir(l.DefinitionPath("")) // without definitions nothing is hidden
	var services []project.Service
	for _, entry := range entries {
		s, _ := l.Definition(entry.Name()) // it may just have been deleted
		s.Files = nil
		services = append(services, s)
	}
	return project.HiddenOf(l.Group, services...)
}

// Prune deletes the definitions that the assignment does not use. No trial may be open.
func (l Local) Prune() error {
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	kept, err := l.KeptDefinitions()
	if err != nil {
		return err
	}
	var used []string
	for _, s := range a.Services {
		used = append(used, s.DefinitionID, kept[s.Name])
	}
	return l.deleteDefinitionsBut(used)
}
