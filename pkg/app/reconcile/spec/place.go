package spec

import (
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A MountedPlace is a volume or a path of the node, at a target in a container.
type MountedPlace struct {
	Target   string `json:"target"`
	Source   string `json:"source"` // on the node
	Volume   string `json:"volume,omitempty"`
	Subpath  string `json:"subpath,omitempty"`
	ReadOnly bool   `json:"readOnly,omitempty"`

	// Package observe works out the rest anew each time, because symbolic links may change.

	// Location identifies the place in a project: "volume:NAME/SUBPATH", or a path without symbolic links.
	Location string `json:"-"`
	// Path is where its files really are, so a volume and a bind mount can have the same. For a volume that does not exist it is Location.
	Path    string `json:"-"`
	Shipped string `json:"-"` // its name below project.FilesDir, if it is there
	// IsSystem says that it is for no application's data: a system directory, a socket, a tmpfs, or an anonymous volume for logs.
	IsSystem bool `json:"-"`
}

// HasGeneratedName reports whether the engine has named the place's volume.
func (p MountedPlace) HasGeneratedName() bool {
	return len(p.Volume) == 64 && strings.Trim(p.Volume, "0123456789abcdef") == ""
}

// IsAnonymous reports whether it is a whole anonymous volume.
func (p MountedPlace) IsAnonymous() bool { return p.HasGeneratedName() && p.Subpath == "" }

// Inside returns the place that is at a relative path in this place.
func (p MountedPlace) Inside(rest string) MountedPlace {
	p.Target, p.Subpath = path.Join(p.Target, rest), path.Join(p.Subpath, rest)
	p.Location, p.Path = path.Join(p.Location, rest), path.Join(p.Path, rest)
	if p.Shipped != "" {
		p.Shipped = path.Join(p.Shipped, rest)
	}
	return p
}

// String names it for people.
func (p MountedPlace) String() string {
	switch {
	case p.Shipped != "":
		return DescribeShipped(p.Shipped)
	case p.HasGeneratedName():
		return "the anonymous volume " + path.Join(p.Volume[:12], p.Subpath)
	case p.Volume != "":
		return "the volume " + path.Join(p.Volume, p.Subpath)
	}
	return path.Join(p.Source, p.Subpath)
}

// A Mount is a mount that the next container of a service will have. Only a Named mount has a Location.
type Mount struct {
	MountedPlace
	Kind          MountKind
	CreatesSource bool
}

// A MountKind says where a mount's content comes from.
type MountKind int

// The kinds.
const (
	Named     MountKind = iota // a named volume, or a bind mount
	Inherited                  // what the service's last container had at the target, or else a new anonymous volume
	Borrowed                   // by volumes_from
	Transient                  // a tmpfs, or an image
)

// MountAt returns the mount with a target.
func (s Service) MountAt(target string) (Mount, bool) {
	return lists.Find(s.Mounts, func(m Mount) bool { return m.Target == target })
}

// ReachesEngine reports whether a service has the engine's socket. A read-only mount of a socket does not prevent its use.
func (s Service) ReachesEngine() bool {
	return slices.ContainsFunc(s.Mounts, func(m Mount) bool {
		return m.Volume == "" && slices.Contains([]string{"/run", "/run/docker.sock"}, strings.TrimPrefix(m.Source, "/var"))
	})
}

// KeepsDataIn reports whether a mount of the service is a place for data, or gets such a place with its container.
func (s Service) KeepsDataIn(m Mount) bool {
	if m.Kind == Inherited {
		return !s.Once && !project.IsScratchPath(m.Target)
	}
	return m.Kind == Named && !m.IsSystem
}

// MountOver returns the innermost mount that has a path of the container in it, or the zero value.
func (s Service) MountOver(name string) (over Mount) {
	for _, m := range s.Mounts {
		if IsBelow(m.Target, name) && len(m.Target) > len(over.Target) {
			over = m
		}
	}
	return over
}

// DataName returns the name that project.Service.Data has for a place of a service, or would have.
func (s Service) DataName(p MountedPlace) string {
	switch {
	case p.HasGeneratedName(), p.Volume == "" && p.Source == "":
		return "the volume at " + p.Target + " of " + s.Name
	case p.Volume != "":
		return "the volume " + p.Volume
	}
	for _, written := range s.Data { // a path outside the project is there as the Compose file spells it
		if path.Clean(written) == path.Clean(p.String()) {
			return written
		}
	}
	return p.String()
}

// Redirect returns a service that has a place instead of its own mount at that target.
func (s Service) Redirect(p MountedPlace) Service {
	next := Mount{MountedPlace: p}
	if p.IsAnonymous() {
		next = Mount{MountedPlace: MountedPlace{Target: p.Target, ReadOnly: p.ReadOnly}, Kind: Inherited}
	}
	others := slices.DeleteFunc(slices.Clone(s.Mounts), func(m Mount) bool { return m.Target == p.Target })
	s.Mounts = append(others, next)
	s.Redirected = append(slices.Clone(s.Redirected), p)
	return s
}

// Below returns the rest of a path that is a directory or is in it. Nothing is below "".
func Below(dir, name string) (rest string, is bool) {
	rest, is = strings.CutPrefix(name, strings.TrimSuffix(dir, "/"))
	if !is || dir == "" || name == "" {
		return "", false
	}
	if rest == "" {
		return "", true
	}
	return strings.CutPrefix(rest, "/")
}

// IsBelow is Below without the rest.
func IsBelow(dir, name string) bool {
	_, is := Below(dir, name)
	return is
}

// Innermost returns the longest of some directories that has a path, or "".
func Innermost(dirs iter.Seq[string], name string) (found string) {
	for dir := range dirs {
		if IsBelow(dir, name) && len(dir) > len(found) {
			found = dir
		}
	}
	return found
}

// Overlap reports whether one path is, or is in, the other.
func Overlap(a, b string) bool { return IsBelow(a, b) || IsBelow(b, a) }

// DescribeShipped returns a path below project.FilesDir as the Compose file has it.
func DescribeShipped(name string) string {
	top, rest, _ := strings.Cut(name, "/")
	prefix := "."
	var levels int
	if _, err := fmt.Sscanf(top, "parent%d", &levels); err == nil {
		prefix = strings.Repeat("../", levels)
	}
	if top == "home" {
		prefix = "~"
	}
	return strings.TrimSuffix(strings.TrimSuffix(prefix, "/")+"/"+rest, "/")
}

// VolumeLocation returns the Location of a place in a volume.
func VolumeLocation(name, subpath string) string { return path.Join("volume:"+name, subpath) }
