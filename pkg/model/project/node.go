package project

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// The directories of projects on a node.
const (
	// AssignmentsDir has GROUP.json, which a trial writes and reverts like any file of a config.
	AssignmentsDir = "/etc/corebox/compose"
	// DataDir has a directory for each group, which outlasts the group.
	DataDir = "/var/lib/corebox/compose"
	// BlobDir has GROUP/DIGEST for each file of a built image, and for each Archive, on a replica.
	BlobDir = "/var/lib/corebox/images"
	// FilesDir, in a group's directory, has the sources of relative bind mounts.
	FilesDir = "files"
)

// The labels of a group's containers.
const (
	GroupLabel     = "io.corebox.group"
	CompletesLabel = GroupLabel + ".completes"
	SecretsLabel   = GroupLabel + ".secrets"
	LockLabel      = "io.corebox.lock"
)

// An Assignment lists the services of a group that a node runs.
type Assignment struct {
	Document string     `json:"document"`
	Services []Assigned `json:"services"`
	// Partial says that it is only a step towards the document, after which the application need not work.
	Partial bool `json:"partial,omitempty"`
}

// Assigned is a service of an Assignment.
type Assigned struct {
	Name     string `json:"name"`
	Part     string `json:"part"`
	Balanced bool   `json:"balanced,omitempty"`
	// Changed says that the trial which wrote the assignment depends on this service.
	Changed bool `json:"changed,omitempty"`
	// Ran is the document for which a service that runs once has had its turn.
	Ran string `json:"ran,omitempty"`
	// Consent and Limits count only in the trial which wrote the assignment.
	Consent Consent `json:"consent,omitzero"`
	Limits  Limits  `json:"limits,omitzero"`
}

// AssignmentPath returns the file of a group's Assignment.
func AssignmentPath(group string) string { return AssignmentsDir + "/" + group + ".json" }

// GroupOf undoes AssignmentPath.
func GroupOf(file string) (group string, isAssignment bool) {
	group, isJSON := strings.CutSuffix(path.Base(file), ".json")
	return group, isJSON && path.Dir(file) == AssignmentsDir
}

// A Local is a group's project on the node that has this root directory.
type Local struct{ Root, Group string }

// Locals returns the projects that a node has, or had.
func Locals(root string) []Local {
	entries, _ := os.ReadDir(filepath.Join(root, DataDir)) // it is missing until the first project
	var all []Local
	for _, entry := range entries {
		all = append(all, Local{root, entry.Name()})
	}
	return all
}

// Path returns a file in the project's directory.
func (l Local) Path(names ...string) string {
	return filepath.Join(l.Root, DataDir, l.Group, filepath.Join(names...))
}

// PartPath returns the file of a part.
func (l Local) PartPath(id string) string { return l.Path("parts", id) }

// Assignment has no services if the node is not in the group.
func (l Local) Assignment() (Assignment, error) {
	var a Assignment
	text, err := os.ReadFile(filepath.Join(l.Root, AssignmentPath(l.Group)))
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	if err != nil {
		return a, fmt.Errorf("cannot read the services of group %s: %w", l.Group, err)
	}
	return a, nil
}

// Service reads a part that the node has.
func (l Local) Service(id string) (Service, error) {
	s, err := l.Part(id)
	if err != nil || s.Archive == nil {
		return s, err
	}
	contents, err := os.ReadFile(l.Path(originalsDir, id+contentsSuffix))
	if err != nil {
		return Service{}, err
	}
	return s.WithContents(contents)
}

// Definitions returns the assigned services without the contents of their files. It leaves out a service that cannot be read.
func (l Local) Definitions(a Assignment) (services []Service) {
	for _, assigned := range a.Services {
		if s, err := l.Part(assigned.Part); err == nil { // package census reports what is damaged
			s.Files = nil
			services = append(services, s)
		}
	}
	return services
}

// Hidden is HiddenOf for all parts that the node has.
func (l Local) Hidden() []string {
	entries, _ := os.ReadDir(l.PartPath("")) // without parts nothing is hidden
	var services []Service
	for _, entry := range entries {
		s, _ := l.Part(entry.Name()) // it may just have been deleted
		s.Files = nil
		services = append(services, s)
	}
	return HiddenOf(l.Group, services...)
}

// Prune deletes the parts that the assignment does not use. No trial may be open.
func (l Local) Prune() error {
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	kept, err := l.KeptParts()
	if err != nil {
		return err
	}
	var used []string
	for _, s := range a.Services {
		used = append(used, s.Part, kept[s.Name])
	}
	return l.deletePartsBut(used)
}
