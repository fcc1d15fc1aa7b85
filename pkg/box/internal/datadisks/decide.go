package datadisks

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

const (
	zfs = "zfs"
	// kubeletDir has the volumes of pods, which the kubelet mounts and unmounts.
	kubeletDir = "/var/lib/kubelet"
)

// A disk is a file system that a container has had data on.
type disk struct{ kind, point string }

// A host is what the decisions depend on. No path has a symbolic link.
type host struct {
	mounts   []*mountinfo.Info
	state    string // a directory on STATE
	isEmpty  func(name string) bool
	lacksZFS func() bool
}

func isWithin(name, dir string) bool {
	return strings.HasPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
}

// mountOf returns the innermost mount that has a path in it, and the latest of several at one point.
func (h host) mountOf(name string) (found mountinfo.Info) {
	for _, m := range h.mounts {
		if isWithin(name, m.Mountpoint) && len(m.Mountpoint) >= len(found.Mountpoint) {
			found = *m
		}
	}
	return found
}

// holdsData is false for STATE, and for what lasts no longer than a boot or a pod.
func (h host) holdsData(m mountinfo.Info) bool {
	state := h.mountOf(h.state)
	isState := m.Major == state.Major && m.Minor == state.Minor
	isLasting := slices.Contains([]string{zfs, "ext2", "ext3", "ext4", "xfs", "btrfs", "nfs", "nfs4", "cifs", "smb3", "ceph"}, m.FSType)
	fitsLine := !strings.ContainsAny(m.Mountpoint, "\r\n")
	return isLasting && !isState && fitsLine && !isWithin(m.Mountpoint, kubeletDir)
}

// isPoolBelow reports whether a source outside ZFS has a dataset in a subdirectory. Other mounts below a source come and go,
// and so do the datasets below a dataset. A container that mounts the whole host, such as a monitor, needs no pool.
func (h host) isPoolBelow(d disk, source string) bool {
	return d.kind == zfs && source != "/" && isWithin(d.point, source) && h.mountOf(source).FSType != zfs
}

// disksOf returns the file systems that a source has data on now.
func (h host) disksOf(source string) (all []disk) {
	own := h.mountOf(source)
	for _, m := range h.mounts {
		d := disk{kind: m.FSType, point: m.Mountpoint}
		isUsed := m.ID == own.ID || h.isPoolBelow(d, source) && h.mountOf(path.Dir(d.point)).FSType != zfs
		if isUsed && h.holdsData(*m) {
			all = append(all, d)
		}
	}
	return all
}

// missing returns a known file system that a source lacks. Files in its stead mean that the owner has moved the data,
// unless ZFS cannot be there: then they are from a start without it.
func (h host) missing(known []disk, source string) (disk, bool) {
	for _, d := range known {
		needed := source
		if !isWithin(source, d.point) {
			needed = d.point
		}
		isNeeded := isWithin(source, d.point) || h.isPoolBelow(d, source)
		isMounted := h.mountOf(d.point).Mountpoint == d.point
		if !isNeeded || isMounted {
			continue
		}
		if h.isEmpty(needed) || d.kind == zfs && h.lacksZFS() {
			return d, true
		}
	}
	return disk{}, false
}
