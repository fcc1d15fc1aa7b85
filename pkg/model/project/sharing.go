package project

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// SharedWith returns the first of a writer's Data that the service mounts too, wholly or in part, or "".
func (s Service) SharedWith(writer Service) string {
	mounted := s.mountedPaths()
	for _, data := range writer.Data {
		written := cmp.Or(writer.boundVolumes()[data], path.Clean(data))
		overlaps := func(other string) bool { return contains(written, other) || contains(other, written) }
		isPath := !strings.HasPrefix(written, volumePrefix)
		if slices.Contains(s.Data, data) || isPath && slices.ContainsFunc(mounted, overlaps) {
			return data
		}
	}
	return ""
}

// volumePrefix begins the names in a service's Data that are no paths.
const volumePrefix = "the volume "

// contains takes two clean paths, each absolute, relative to the project, or below ~.
func contains(dir, name string) bool {
	if dir == "." {
		top, _, _ := strings.Cut(name, "/")
		return !slices.Contains([]string{"", "..", "~"}, top)
	}
	return strings.HasPrefix(name+"/", dir+"/")
}

// mountedPaths returns the sources of the service's bind mounts, as a Compose file would have them.
func (s Service) mountedPaths() []string {
	paths := slices.Collect(maps.Values(s.boundVolumes()))
	for _, m := range s.VolumeEntries() {
		if m.Type == "bind" && !IsSystemPath(path.Clean(m.Source)) {
			paths = append(paths, asWritten(m.Source))
		}
	}
	return paths
}

// asWritten undoes the reader's translation of a relative source.
func asWritten(source string) string {
	shipped, isShipped := strings.CutPrefix(source, "./"+FilesDir+"/")
	if !isShipped {
		return path.Clean(source)
	}
	top, rest, _ := strings.Cut(shipped, "/")
	if top == "home" {
		return path.Join("~", rest)
	}
	levels, _ := strconv.ParseUint(strings.TrimPrefix(top, "parent"), 10, 8) // 0 for the project's directory
	return path.Clean(strings.Repeat("../", int(levels)) + rest)
}

// boundVolumes returns the directories of the node that volumes stand for, by the volumes' names in Data.
func (s Service) boundVolumes() map[string]string {
	dirs := map[string]string{}
	for _, volume := range s.Volumes() {
		if dir := volume.BoundPath(); dir != "" {
			dirs[volumePrefix+volume.Name] = dir
		}
	}
	return dirs
}

// WritableFiles returns the relative bind mounts without :ro. Only the service's node knows whether it has written to them.
func (s Service) WritableFiles() (names []string) {
	for _, m := range s.VolumeEntries() {
		if m.Type == "bind" && !path.IsAbs(m.Source) && !m.ReadOnly {
			names = append(names, asWritten(m.Source))
		}
	}
	return names
}

// NeedsSource reports whether a relative mount is of no use as an empty directory. Any other is for data that is yet to be written.
func NeedsSource(source string, isReadOnly bool) bool { return isReadOnly || path.Ext(source) != "" }

// MissingSources returns the relative mounts that need a source, that the project lacks, and that no other service fills.
func (s Service) MissingSources(all []Service) (names []string) {
	for _, m := range s.VolumeEntries() {
		shipped, isRelative := strings.CutPrefix(m.Source, "./"+FilesDir+"/")
		if !isRelative || !NeedsSource(shipped, m.ReadOnly) || s.LacksFiles() {
			continue
		}
		name := asWritten(m.Source)
		overlaps := func(data string) bool { return contains(path.Clean(data), name) || contains(name, path.Clean(data)) }
		isFilled := slices.ContainsFunc(all, func(other Service) bool {
			isSameMount := other.Name == s.Name && !m.ReadOnly
			return !isSameMount && slices.ContainsFunc(other.Data, overlaps)
		})
		if !isFilled && !slices.ContainsFunc(s.Files, func(f File) bool { return f.Path == shipped }) {
			names = append(names, spelled(name))
		}
	}
	return names
}

// spelled returns a result of asWritten as a service's Data has it.
func spelled(name string) string {
	if contains(".", name) {
		return "./" + name
	}
	return name
}

// ShipsInto reports whether the project fills one of the service's directories, so that the service need never have written to it.
func (s Service) ShipsInto(data string) bool {
	if !strings.HasPrefix(data, ".") {
		return false
	}
	isInProject := !strings.HasPrefix(data, "..")
	isInside := func(f File) bool { return strings.HasPrefix(f.Path, path.Join("project", data)+"/") }
	return !isInProject || s.Archive != nil || slices.ContainsFunc(s.Files, isInside) // in doubt it does
}

// SumOf returns the SHA-256 of the project's file with a name as DataAt has it, or nil.
func (s Service) SumOf(name string) []byte {
	return lists.First(s.Sums(), func(f File) bool { return f.Mode.IsRegular() && asWritten("./"+FilesDir+"/"+f.Path) == name }).Data
}

// IsNetworkType reports whether a volume of a type is on another host.
func IsNetworkType(name string) bool {
	return slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "ceph"}, name)
}

// HasOnNetwork reports whether a name in Data stands for a volume on another host.
func (s Service) HasOnNetwork(data string) bool {
	volume := lists.First(s.Volumes(), func(v Resource) bool { return volumePrefix+v.Name == data })
	return IsNetworkType(volume.Options["type"])
}
