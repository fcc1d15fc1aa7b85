package runtime

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/thread"
)

// With cgroups of version 1 a container sees its cgroup of each of ten hierarchies, as a bind mount.
// libcontainer reads the machine's whole table of mounts for that, and guards each path against
// the image: a quarter of the first process's time. So for a container that waits for its start
// it mounts only an empty tmpfs, which Create fills from outside.

// deferred is the source of that tmpfs.
const deferred = "cgroups"

// deferHierarchies puts the tmpfs into a configuration, if nothing can see it before it is filled.
func deferHierarchies(config *configs.Config) bool {
	ns := config.Namespaces
	if cgroups.IsCgroup2UnifiedMode() || config.RootlessCgroups || config.NoPivotRoot || len(config.Hooks) > 0 ||
		!ns.IsPrivate(configs.NEWNS) || ns.Contains(configs.NEWCGROUP) || ns.Contains(configs.NEWUSER) {
		return false
	}
	at := slices.IndexFunc(config.Mounts, func(m *configs.Mount) bool {
		return m.Device == "cgroup" && m.Destination == cgroupRoot && m.Flags == unix.MS_RDONLY|harmless
	})
	if at < 0 {
		return false
	}
	later := slices.Concat(config.MaskPaths, config.ReadonlyPaths)
	for _, m := range config.Mounts[at+1:] {
		later = append(later, m.Destination)
	}
	if slices.ContainsFunc(later, func(p string) bool {
		return strings.HasPrefix(p, cgroupRoot) || strings.HasPrefix(cgroupRoot, filepath.Clean(p))
	}) {
		return false
	}
	if err := unix.MountSetattr(-1, "", 0, &unix.MountAttr{}); err != nil || unix.Access(cgroupRoot+"/devices/tasks", 0) != nil {
		return false // before Linux 5.12, or they are elsewhere
	}
	*config.Mounts[at] = configs.Mount{Device: "tmpfs", Source: deferred, Destination: cgroupRoot, Flags: harmless, Data: "mode=755"}
	return true
}

const harmless = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC

// recallHierarchies takes deferHierarchies back, for criu has to hear of the bind mounts.
func recallHierarchies(mounts []*configs.Mount) {
	for _, m := range mounts {
		if m.Source == deferred && m.Destination == cgroupRoot {
			m.Device = "cgroup"
		}
	}
}

// mountHierarchies fills the tmpfs.
func mountHierarchies(container *libcontainer.Container) error {
	state, err := container.State()
	if err != nil {
		return err
	}
	trees := map[string]int{} // by the name of the hierarchy's folder, such as cpu,cpuacct
	for controller, path := range state.CgroupPaths {
		name, _, _ := strings.Cut(strings.TrimPrefix(path, cgroupRoot+"/"), "/")
		if _, twice := trees[name]; twice || controller == "" { // that is version 2
			continue
		}
		tree, err := unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if err != nil {
			return &os.PathError{Op: "open_tree", Path: path, Err: err}
		}
		defer unix.Close(tree)
		how := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY | unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV | unix.MOUNT_ATTR_NOEXEC, Propagation: unix.MS_PRIVATE}
		if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &how); err != nil {
			return &os.PathError{Op: "mount_setattr", Path: path, Err: err}
		}
		trees[name] = tree
	}
	namespace, err := os.Open(state.NamespacePaths[configs.NEWNS])
	if err != nil {
		return err
	}
	defer namespace.Close()
	return thread.Run(func() error {
		if err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNS)); err != nil {
			return err
		}
		return attach(trees)
	})
}

// attach mounts hierarchies in the caller's namespace, with a link for each controller of one that
// has several.
func attach(trees map[string]int) error {
	dir, err := unix.Openat2(unix.AT_FDCWD, cgroupRoot, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	for name, tree := range trees {
		if err := unix.Mkdirat(dir, name, 0o755); err != nil {
			return err
		}
		err := unix.MoveMount(tree, "", dir, name, unix.MOVE_MOUNT_F_EMPTY_PATH)
		for controller := range strings.SplitSeq(name, ",") {
			if err == nil && controller != name {
				err = unix.Symlinkat(name, dir, controller)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
