package netx

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/thread"
)

// NamespaceDir is where named network namespaces are mounted, as iproute2 does it.
const NamespaceDir = "/run/netns"

func namespacePath(name string) (string, error) {
	if name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
		return "", fmt.Errorf("invalid namespace name %q", name)
	}
	return filepath.Join(NamespaceDir, name), nil
}

// Namespaces returns the names of all named network namespaces.
func Namespaces() ([]string, error) {
	entries, err := os.ReadDir(NamespaceDir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return lists.Map(entries, os.DirEntry.Name), err
}

// AddNamespace makes a network namespace that lasts until DeleteNamespace. The calling
// process stays where it is.
func AddNamespace(name string) error {
	path, err := namespacePath(name)
	if err != nil {
		return err
	}
	if err := shareNamespaceDir(); err != nil {
		return err
	}
	return MakeNamespace(path)
}

// MakeNamespace makes a network namespace that lasts while it is mounted at path, which must
// not be there yet.
func MakeNamespace(path string) error {
	file, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return err
	}
	file.Close()

	err = thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return os.NewSyscallError("unshare", err)
		}
		return os.NewSyscallError("mount", unix.Mount("/proc/thread-self/ns/net", path, "none", unix.MS_BIND, ""))
	})
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// shareNamespaceDir makes the folder a shared mount, so that a namespace deleted here
// also goes away in the mount namespaces of others.
func shareNamespaceDir() error {
	if err := os.MkdirAll(NamespaceDir, 0o755); err != nil {
		return err
	}
	err := unix.Mount("", NamespaceDir, "none", unix.MS_SHARED|unix.MS_REC, "")
	if err == unix.EINVAL { // not a mount point yet
		if err = unix.Mount(NamespaceDir, NamespaceDir, "none", unix.MS_BIND|unix.MS_REC, ""); err == nil {
			err = unix.Mount("", NamespaceDir, "none", unix.MS_SHARED|unix.MS_REC, "")
		}
	}
	return os.NewSyscallError("mount", err)
}

// DeleteNamespace takes the name away. The namespace ends when nothing uses it.
func DeleteNamespace(name string) error {
	path, err := namespacePath(name)
	if err != nil {
		return err
	}
	if err := unix.Unmount(path, unix.MNT_DETACH); err != nil && err != unix.EINVAL {
		return os.NewSyscallError("umount", err)
	}
	return os.Remove(path)
}

// OpenNamespace opens a named namespace.
func OpenNamespace(name string) (*os.File, error) {
	path, err := namespacePath(name)
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

// EnterNamespace moves the calling thread, which it locks to the goroutine, into a named
// namespace. /sys then shows that namespace's devices, in a mount namespace of its own,
// and the files in /etc/netns/NAME stand over those in /etc.
func EnterNamespace(name string) error {
	file, err := OpenNamespace(name)
	if err != nil {
		return err
	}
	defer file.Close()
	runtime.LockOSThread()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return os.NewSyscallError("setns", err)
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	if err := unix.Mount("", "/", "none", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return os.NewSyscallError("mount", err)
	}
	var old unix.Statfs_t
	flags := uintptr(0)
	if unix.Statfs("/sys", &old) == nil && old.Flags&unix.ST_RDONLY != 0 {
		flags = unix.MS_RDONLY
	}
	// Best effort, as in a container that may not mount sysfs: the network works without.
	_ = unix.Unmount("/sys", unix.MNT_DETACH)
	_ = unix.Mount(name, "/sys", "sysfs", flags, "")
	return overlayEtc(name)
}

func overlayEtc(name string) error {
	own := filepath.Join("/etc/netns", name)
	entries, err := os.ReadDir(own)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, entry := range entries {
		target := filepath.Join("/etc", entry.Name())
		if err := unix.Mount(filepath.Join(own, entry.Name()), target, "none", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("cannot bind-mount %s on %s: %w", filepath.Join(own, entry.Name()), target, err)
		}
	}
	return nil
}
