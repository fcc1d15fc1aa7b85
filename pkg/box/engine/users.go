package engine

import (
	"archive/tar"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// A UserRange is a user namespace: the users and groups 0 to Size-1 of a container are First
// and so on for the machine. So root in it is nobody outside.
type UserRange struct{ First, Size uint32 }

// usersPath is where the user namespace of a container is mounted.
func (e *Engine) usersPath(id string) string { return filepath.Join(e.run(id), "userns") }

// make makes a user namespace, and a network namespace that belongs to it if network is set.
// They last while they are mounted at the paths. Only a new process can enter a user namespace
// that has one thread, so there is one, which stops before it does anything.
func (u *UserRange) make(users, network string) error {
	runtime.LockOSThread() // who traces a process is a thread
	defer runtime.UnlockOSThread()
	ids := []syscall.SysProcIDMap{{HostID: int(u.First), Size: int(u.Size)}}
	cmd := exec.Command("/proc/self/exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true, Ptrace: true}
	if network != "" {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWNET
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("cannot create a user namespace: %w", err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	for kind, path := range map[string]string{"user": users, "net": network} {
		if path == "" {
			continue
		}
		file, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o444)
		if err != nil {
			return err
		}
		file.Close()
		if err := unix.Mount("/proc/"+strconv.Itoa(cmd.Process.Pid)+"/ns/"+kind, path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("cannot bind-mount the %s namespace: %w", kind, err)
		}
	}
	return nil
}

// Users returns the user namespace of a container that does not say which it wants: that of a
// container whose other namespaces it shares, which host names then, or Config.Users.
func (e *Engine) Users(host *container.HostConfig) (*UserRange, error) {
	for _, mode := range []string{string(host.NetworkMode), string(host.IpcMode), string(host.PidMode)} {
		if id, ok := strings.CutPrefix(mode, inContainer); ok {
			other, err := e.Find(id)
			if err != nil {
				return nil, nil // which is told where the mode is looked at
			}
			if r := other.Record(); r.More.Users != nil {
				host.UsernsMode = container.UsernsMode(inContainer + r.ID)
				return r.More.Users, nil
			}
			return nil, nil
		}
	}
	switch {
	case e.config.Users == nil && spec.IsSystem(host):
		return systemUsers(host), nil
	case e.config.Users == nil || host.UsernsMode.IsHost():
		return nil, nil
	case host.Privileged:
		return nil, wrong("privileged mode is incompatible with user namespaces.  You must run the container in the host namespace when running privileged mode")
	case host.NetworkMode.IsHost():
		return nil, wrong("cannot share the host's network namespace when user namespaces are enabled")
	case host.PidMode.IsHost():
		return nil, wrong("cannot share the host PID namespace when user namespaces are enabled")
	}
	return e.config.Users, nil
}

// Security names what protects the machine from containers, as Docker does.
func (e *Engine) Security() []string {
	profile := cmp.Or(e.config.Seccomp, "builtin")
	if profile != "builtin" && profile != "unconfined" {
		profile = "custom"
	}
	all := []string{"name=seccomp,profile=" + profile}
	if appArmor.HasDefault() {
		all = append([]string{"name=apparmor"}, all...)
	}
	if e.config.Users != nil {
		all = append(all, "name=userns")
	}
	if len(e.config.Defaults.SecurityOpt) > 0 {
		all = append(all, "name=no-new-privileges")
	}
	return all
}

// unshift returns what makes the owners of a container's files those that the container sees; nil
// when they are the same.
func (r *Record) unshift() func(*tar.Header) {
	users := r.More.Users
	if users == nil {
		return nil
	}
	own := func(id int) int {
		if first := int(users.First); id >= first && id < first+int(users.Size) {
			return id - first
		}
		return id
	}
	return func(h *tar.Header) { h.Uid, h.Gid = own(h.Uid), own(h.Gid) }
}

// reshift is the opposite of what unshift returns.
func (r *Record) reshift(h *tar.Header) {
	if users := r.More.Users; users != nil {
		h.Uid, h.Gid = h.Uid+int(users.First), h.Gid+int(users.First)
	}
}

// mountShifted is mountOverlay for a container with a user namespace: the files of the layers
// belong to its users. For that each layer is mounted by itself for a moment.
func (e *Engine) mountShifted(r *Record, lower []string, upper, work, target string) error {
	users := e.usersPath(r.ID)
	if _, err := os.Stat(users); err != nil {
		if err := r.More.Users.make(users, ""); err != nil {
			return err
		}
	}
	namespace, err := os.Open(users)
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := os.Chown(upper, int(r.More.Users.First), int(r.More.Users.First)); err != nil {
		return err
	}
	parent := filepath.Join(e.run(r.ID), "layers")
	var shifted []string
	for n, layer := range lower {
		place := filepath.Join(parent, strconv.Itoa(n))
		if err := os.MkdirAll(place, 0o755); err != nil {
			return err
		}
		if err := mountFor(namespace, layer, place); err != nil {
			return fmt.Errorf("cannot create an ID-mapped mount of the image: %w", err)
		}
		defer os.Remove(place)
		defer unmount(place)
		shifted = append(shifted, place)
	}
	return mountOverlay(shifted, upper, work, target, r.fleeting())
}

// mountFor mounts a folder, read-only, at a place where its files belong to the users of a
// namespace.
func mountFor(users *os.File, folder, place string) error {
	tree, err := unix.OpenTree(unix.AT_FDCWD, folder, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP | unix.MOUNT_ATTR_RDONLY, Userns_fd: uint64(users.Fd())}); err != nil {
		return err
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, place, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

// shift puts a container's users into the runtime's configuration, and gives them its volumes.
func (e *Engine) shift(r *Record, s *specs.Spec) error {
	ids := []specs.LinuxIDMapping{{HostID: r.More.Users.First, Size: r.More.Users.Size}}
	namespace, err := e.namespace(string(r.Host.UsernsMode), "user")
	if err != nil {
		return err
	}
	namespace = cmp.Or(namespace, e.usersPath(r.ID))
	s.Linux.UIDMappings, s.Linux.GIDMappings = ids, ids
	s.Linux.Namespaces = append(s.Linux.Namespaces, specs.LinuxNamespace{Type: specs.UserNamespace, Path: namespace})
	for i, m := range s.Mounts {
		for _, p := range r.Mounts {
			if m.Destination == p.Destination && m.Type == "bind" {
				s.Mounts[i].UIDMappings, s.Mounts[i].GIDMappings, s.Mounts[i].Options = ids, ids, append(m.Options, "idmap")
			}
		}
	}
	return e.lockReadOnly(r.ID, s.Mounts)
}
