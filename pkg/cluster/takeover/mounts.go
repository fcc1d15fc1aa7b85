package takeover

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file decides which file systems of the old server the node mounts. It does no I/O.

const fstabFile = "/etc/fstab"

// A mounted file system is one of the old system's, or a line of its fstab that has none.
type mounted struct {
	Path, Source, Type string
	Options            []string // those that a node can repeat
	Device             string   // the kernel's name, if it is on a block device
	UUID               string   // if that device is a disk or a partition
}

// A carriedMount is a line of the node's fstab.
type carriedMount struct {
	mounted
	Target string
}

func (m carriedMount) String() string {
	text := fmt.Sprintf("%s (%s) on %s", m.Source, m.Type, m.Target)
	if m.Target != m.Path {
		text += ", because a node cannot have it on " + m.Path
	}
	return text
}

// fstabLine lets the node boot without the disk, as a snapshot has to on another server.
func (m carriedMount) fstabLine() string {
	escape := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace
	options := strings.Join(slices.Concat(m.Options, []string{"nofail"}), ",")
	return fmt.Sprintf("UUID=%s %s %s %s 0 0", escape(m.UUID), escape(m.Target), m.Type, escape(options))
}

func isWithin(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") })
}

// isShare knows the types of file systems whose data is on another host.
func isShare(fsType string) bool {
	return slices.Contains(strings.Fields("nfs nfs4 cifs smb3 ceph 9p virtiofs lustre fuse.sshfs fuse.rclone fuse.s3fs fuse.glusterfs"), fsType)
}

// target moves a mount point below /mnt if it is on a node's read-only root, or would hide a node's own files.
func (m mounted) target() string {
	isOwnMount := slices.Contains([]string{"/mnt", "/media", "/opt"}, m.Path)
	switch {
	case isOwnMount:
		return path.Join("/mnt", m.Device)
	case isWithin(m.Path, "/mnt", "/media", "/opt", "/srv", "/var/www"):
		return m.Path
	}
	return "/mnt" + m.Path
}

func (o *order) takeMounts(f facts, n needs) {
	for _, m := range f.Mounts {
		belongsToSystem := m.Path == "/" || isWithin(m.Path, "/boot", "/efi") || m.Path == "/usr"
		if belongsToSystem || o.erases(m.Device) {
			continue
		}
		if obstacle := o.whyNoMount(m, f.Disks, n); obstacle != "" {
			o.Lacks = append(o.Lacks, fmt.Sprintf("the mount of %s on %s: %s", m.Source, m.Path, obstacle))
			continue
		}
		o.Mounts = append(o.Mounts, carriedMount{m, m.target()})
	}
}

// whyNoMount returns "" if a line of fstab is all that the node needs for a file system.
func (o order) whyNoMount(m mounted, all []disk, n needs) string {
	holders := lists.Filter(all, func(d disk) bool { return d.holds(m.Device) })
	namesakes := lists.Filter(o.spared(all), func(d disk) bool { return slices.Contains(d.UUIDs, m.UUID) })
	switch {
	case isShare(m.Type), len(holders) > 0 && holders[0].IsRemote:
		return "it is on another host; add it to the node's /etc/fstab"
	case len(holders) == 0: // such as a bind mount, an image file, or a dataset of ZFS
		return "it is no mounted file system of another disk, so its data is lost if an erased disk stores it"
	case m.UUID == "" || len(holders) > 1:
		return "it is on an array or a volume, which stays as it is; see docs/node/storage.md"
	case len(namesakes) > 1:
		return fmt.Sprintf("%s and %s have the same UUID, so the node could mount the wrong one", namesakes[0].Path, namesakes[1].Path)
	case !slices.Contains([]string{"ext2", "ext3", "ext4", "xfs", "btrfs", "vfat"}, m.Type):
		return "a node cannot mount " + m.Type
	case n.cards.missing(holders[0].Drivers) != "":
		return "this image lacks the driver of its disk"
	case o.Request.setsUpDisks() || o.Request.writes(fstabFile):
		return "the config decides about the disks, so mount it there"
	case slices.ContainsFunc(o.Mounts, func(other carriedMount) bool { return other.Target == m.target() }):
		return "another file system gets " + m.target()
	}
	return ""
}
