package runtime

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/opencontainers/cgroups"
	devices "github.com/opencontainers/cgroups/devices/config"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/thread"
)

const harmless = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC

// usual says whether a mount is at a place where all containers have one, and of that kind.
func usual(m *configs.Mount) bool {
	kind := map[string]string{"/dev/pts": "devpts", "/dev/mqueue": "mqueue", "/dev/shm": "tmpfs", "/sys": "sysfs", cgroupRoot: "cgroup"}[m.Destination]
	return kind != "" && kind == m.Device || m.Destination == "/dev/shm" && m.IsBind()
}

// plain says whether furnish does with a mount just what libcontainer would.
func plain(config *configs.Config, m *configs.Mount) bool {
	switch {
	case m.IsIDMapped() || m.Extensions != 0:
		return false
	case m.IsBind():
		return m.Flags&^unix.MS_REC == unix.MS_BIND && m.ClearedFlags == 0 && !strings.HasPrefix(m.Destination, "/proc")
	case !usual(m) || m.RecAttr != nil || len(m.PropagationFlags) > 0:
		return false
	case m.Device == "tmpfs":
		return m.Flags&unix.MS_RDONLY == 0
	case m.Device == "cgroup" && !cgroups.IsCgroup2UnifiedMode():
		return m.Flags == unix.MS_RDONLY|harmless && !config.Namespaces.Contains(configs.NEWCGROUP) &&
			filepath.IsAbs(config.Cgroups.Path) && unix.Access(cgroupRoot+"/devices/tasks", 0) == nil
	}
	return true
}

// furnish makes plain mounts, and then the devices, for a first process that has not changed its
// root yet. It follows no link in the container, and mounts on file descriptors: no path is looked
// up twice.
func furnish(pid int, config *configs.Config, mounts []*configs.Mount) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	return thread.Run(func() error {
		const shown = unix.CLONE_NEWIPC | unix.CLONE_NEWNET | unix.CLONE_NEWCGROUP // by mqueue, sysfs and cgroup2
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Setns(process, unix.CLONE_NEWNS|shown); err != nil {
			return err
		}
		unix.Umask(0)
		root, err := unix.Open(config.Rootfs, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(root)
		for _, m := range mounts {
			if err := attach(root, *m, config.Cgroups.Path); err != nil {
				return fmt.Errorf("cannot mount %q at %q: %w", m.Source, m.Destination, err)
			}
		}
		return makeDevices(root, config.Devices)
	})
}

// beneath opens a path of a container, on which there may be no link.
func beneath(root int, path string) (int, error) {
	return unix.Openat2(root, "."+path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS})
}

// mountPoint is beneath for a folder or a file that may have to be made.
func mountPoint(root int, path string, folder bool) (int, error) {
	if fd, err := beneath(root, path); err != unix.ENOENT || path == "/" {
		return fd, err
	}
	parent, err := mountPoint(root, filepath.Dir(path), true)
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)
	if folder {
		err = unix.Mkdirat(parent, filepath.Base(path), 0o755)
	} else {
		err = unix.Mknodat(parent, filepath.Base(path), unix.S_IFREG|0o644, 0)
	}
	if err != nil {
		return -1, err
	}
	return beneath(root, path)
}

// attach makes a mount; cgroup is the container's.
func attach(root int, m configs.Mount, cgroup string) error {
	switch {
	case m.IsBind():
		return bind(root, m)
	case m.Device == "cgroup" && !cgroups.IsCgroup2UnifiedMode():
		return bindHierarchies(root, cgroup)
	case m.Device == "cgroup":
		m.Device = "cgroup2"
	}
	if err := enter(root, m.Destination); err != nil {
		return err
	}
	return unix.Mount(m.Source, ".", m.Device, uintptr(m.Flags), m.Data)
}

// enter makes a folder of the container the thread's own.
func enter(root int, path string) error {
	dir, err := mountPoint(root, path, true)
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	return unix.Fchdir(dir)
}

func bind(root int, m configs.Mount) error {
	depth := func(flags int) uint {
		if flags&unix.MS_REC != 0 {
			return unix.AT_RECURSIVE
		}
		return 0
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, m.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|depth(m.Flags))
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	var source, target unix.Stat_t
	if err := unix.Fstat(tree, &source); err != nil {
		return err
	}
	folder := source.Mode&unix.S_IFMT == unix.S_IFDIR
	place, err := mountPoint(root, m.Destination, folder)
	if err != nil {
		return err
	}
	defer unix.Close(place)
	if unix.Fstat(place, &target) == nil && folder != (target.Mode&unix.S_IFMT == unix.S_IFDIR) {
		return fmt.Errorf("one is a folder, the other is %w", unix.ENOTDIR)
	}
	if err := unix.MoveMount(tree, "", place, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH); err != nil {
		return err
	}
	for _, flags := range m.PropagationFlags {
		if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|depth(flags), &unix.MountAttr{Propagation: uint64(flags &^ unix.MS_REC)}); err != nil {
			return err
		}
	}
	if m.RecAttr == nil {
		return nil
	}
	return unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, m.RecAttr)
}

// bindHierarchies shows a container its cgroup in each hierarchy of version 1, to be read only.
func bindHierarchies(root int, cgroup string) error {
	hierarchies, err := os.ReadDir(cgroupRoot)
	if err != nil {
		return err
	}
	all := configs.Mount{Device: "tmpfs", Source: "tmpfs", Destination: cgroupRoot, Flags: harmless, Data: "mode=755"}
	if err := cmp.Or(attach(root, all, ""), enter(root, cgroupRoot)); err != nil {
		return err
	}
	how := &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY | unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV | unix.MOUNT_ATTR_NOEXEC}
	for _, h := range hierarchies {
		path := filepath.Join(cgroupRoot, h.Name())
		if h.Type() == fs.ModeSymlink { // cpu, to cpu,cpuacct
			link, failed := os.Readlink(path)
			err = cmp.Or(failed, os.Symlink(link, h.Name()))
		} else if unix.Access(path+cgroup+"/tasks", 0) == nil {
			err = cmp.Or(os.Mkdir(h.Name(), 0o755), bind(root, configs.Mount{Source: path + cgroup, Destination: path, RecAttr: how}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeDevices fills a /dev that is new, so nobody else can get at it. What is there stays.
func makeDevices(root int, list []*devices.Device) error {
	if err := enter(root, "/dev"); err != nil {
		return err
	}
	kinds := map[devices.Type]uint32{devices.CharDevice: unix.S_IFCHR, devices.BlockDevice: unix.S_IFBLK, devices.FifoDevice: unix.S_IFIFO}
	for _, d := range list {
		name := filepath.Base(d.Path)
		err := unix.Mknod(name, kinds[d.Type]|uint32(d.FileMode&0o7777), int(unix.Mkdev(uint32(d.Major), uint32(d.Minor))))
		if err == nil {
			err = unix.Lchown(name, int(d.Uid), int(d.Gid))
		}
		if err != nil && err != unix.EEXIST {
			return &fs.PathError{Op: "mknod", Path: d.Path, Err: err}
		}
	}
	return nil
}
