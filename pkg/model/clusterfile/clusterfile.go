// Package clusterfile has what corebox.yaml says: the labels of nodes, the version of the OS, and where a directory's groups are.
// Package catalog reads the file. See docs/cluster/repository.md.
package clusterfile

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/model/labels"
)

// Name is the file's name, at the top of a directory that is applied or followed.
const Name = "corebox.yaml"

// The sections of the file. Each succeeds or fails on its own, as a group does, and no group can have such a name.
const (
	NodesSection  = Name + "/nodes"
	OSSection     = Name + "/os"
	GroupsSection = Name + "/groups"
)

// IsSection tells the name of a section from that of a group.
func IsSection(name string) bool { return strings.HasPrefix(name, Name+"/") }

// Describe returns "group NAME", or the name of a section as it is.
func Describe(name string) string {
	if IsSection(name) {
		return name
	}
	return "group " + name
}

// A File is the zero value for a directory that has none.
type File struct {
	Nodes  map[string]labels.Labels
	OS     *OS
	Groups []Group
}

// OS says which releases the nodes may get, and how those roll out.
type OS struct {
	Version string
	// Options has the other keys, which are options of `nodectl upgrade`.
	Options map[string]string
}

// A Group says where the configs of one or more groups are.
type Group struct {
	// Path is a pattern for path.Match, from the directory of the file. If it ends in a slash, it matches only directories.
	Path string
	// Name replaces the name that a config has by its path, for which a * stands. It may be empty.
	Name     string
	Selector *labels.Selector
	Line     int
}

// IsPattern reports whether the path may match several configs.
func (g Group) IsPattern() bool { return strings.ContainsAny(g.Path, "*?[") }
