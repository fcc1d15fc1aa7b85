package diagnosis

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// OffDisk describes the persistent directories that are not on their disk: those in memory or under
// an overlay, and mounted disks that a later mount hides.
func OffDisk(mounts []mountinfo.Mount) (problems []string) {
	const persistent = "/var/home /var/lib /var/lib/boxd /var/lib/corebox /var/lib/kvd /var/opt /var/root /var/srv /var/usrlocal"
	hasState := slices.ContainsFunc(mounts, func(m mountinfo.Mount) bool { return m.Path == "/var" && m.Type == "ext4" })
	if !hasState { // a live node, or the concern of the check 10-state
		return nil
	}
	for dir := range strings.FieldsSeq(persistent) {
		m := mountOf(mounts, dir)
		if m.Path == dir && slices.Contains([]string{"tmpfs", "ramfs", "overlay"}, m.Type) && !isSandbox(m) {
			problems = append(problems, fmt.Sprintf("%s is not on its disk, but on a mount of type %s; copy new files elsewhere, and run 'sudo umount %[1]s'", dir, m.Type))
		}
	}
	for _, m := range mounts {
		isDisk := strings.HasPrefix(m.Source, "/dev/") && m.Root == "/" && slices.Contains([]string{"ext4", "xfs", "btrfs"}, m.Type)
		if !isDisk || m.Path == "/" {
			continue
		}
		if top := mountOf(mounts, m.Path); top.Device != m.Device && !isSandbox(top) {
			problems = append(problems, fmt.Sprintf("%s at %s is hidden by a mount of type %s at %s", m.Source, m.Path, top.Type, top.Path))
		}
	}
	return problems
}

// Unmounted describes the directories that lack their mount of /etc/fstab. What is written there goes to another disk.
func Unmounted(fstab string, mounts []mountinfo.Mount) (problems []string) {
	for _, e := range mount.ParseTable(fstab) {
		if !filepath.IsAbs(e.Target) || e.Type == "swap" || slices.Contains(strings.Split(e.Options, ","), "noauto") {
			continue
		}
		// The directory itself is not looked at while it has a mount, which may hang or be an automount point.
		target := filepath.Clean(e.Target)
		parent, err := filepath.EvalSymlinks(filepath.Dir(target))
		if err != nil || hasMount(mounts, filepath.Join(parent, filepath.Base(target))) {
			continue
		}
		dir, err := filepath.EvalSymlinks(target)
		if err == nil && !hasMount(mounts, dir) {
			problems = append(problems, fmt.Sprintf("%s is not mounted at %s; copy new files elsewhere and run 'sudo mount %[2]s', or add noauto in /etc/fstab", e.Source, target))
		}
	}
	return problems
}

func hasMount(mounts []mountinfo.Mount, dir string) bool {
	return slices.ContainsFunc(mounts, func(m mountinfo.Mount) bool { return m.Path == dir })
}

// isSandbox reports whether systemd has made a mount for the unit that runs the check.
func isSandbox(m mountinfo.Mount) bool {
	return strings.HasPrefix(m.Root, "/systemd/") || strings.Contains(m.Root, "/systemd-private-")
}

// mountOf returns the mount that a path without links leads to. It goes the kernel's way: from each
// mount to the child that comes first on the path.
func mountOf(mounts []mountinfo.Mount, path string) mountinfo.Mount {
	onPath := lists.Filter(mounts, func(m mountinfo.Mount) bool { return m.Path == "/" || strings.HasPrefix(path+"/", m.Path+"/") })
	slices.SortStableFunc(onPath, func(a, b mountinfo.Mount) int { return len(a.Path) - len(b.Path) })
	var top mountinfo.Mount
	for i := 0; i >= 0 && len(onPath) > 0; {
		top = onPath[i]
		i = slices.IndexFunc(onPath, func(m mountinfo.Mount) bool { return m.Parent == top.ID && m.ID != top.ID })
	}
	return top
}
