package sysext

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/mountinfo"
)

// withoutMountsIn takes the mounts below a directory away during a merge. systemd-sysext would move
// them itself, but it loses them if one is inside another, or if the merge fails.
func withoutMountsIn(dir string, merge func() error) (err error) {
	mounts, err := mountinfo.Self()
	if err != nil {
		return err
	}
	slices.SortFunc(mounts, func(a, b mountinfo.Mount) int { return cmp.Compare(b.Path, a.Path) }) // children first
	for _, m := range mounts {
		if !strings.HasPrefix(m.Path, dir+"/") || m.Path == dir+mergedMark {
			continue
		}
		clone, cloneErr := unix.OpenTree(unix.AT_FDCWD, m.Path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if cloneErr != nil { // another mount hides it
			continue
		}
		defer func() { _ = unix.Close(clone) }()
		if unix.Unmount(m.Path, unix.MNT_DETACH) == nil {
			defer func() { err = errors.Join(err, attach(clone, m.Path)) }()
		}
	}
	return merge()
}

func attach(clone int, path string) error {
	if err := unix.MoveMount(clone, "", unix.AT_FDCWD, path, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return fmt.Errorf("cannot mount %s again: %w", path, err)
	}
	return nil
}

// keepMountPoints creates the owner's mount points beneath the extensions in aside. They and the links
// that lead to them then outlast the extension whose directory they are in.
func keepMountPoints() error {
	mounts, err := mountinfo.Self()
	if err != nil {
		return err
	}
	clone, err := unix.OpenTree(unix.AT_FDCWD, aside, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC) // without the mounts in it
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(clone) }()
	beneath := fmt.Sprint("/proc/self/fd/", clone)
	removeEmptyDirsIn(beneath + "/opt")
	removeEmptyDirsIn(beneath + "/usr")
	for _, m := range mounts {
		name, isAside := strings.CutPrefix(m.Path, aside)
		isInExtension := strings.HasPrefix(name, "/opt/") || strings.HasPrefix(name, "/usr/")
		if !isAside || !isInExtension || strings.HasSuffix(name, mergedMark) || exists(beneath+name) {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(beneath+name), 0o755); err != nil {
			return err
		}
		if err := makeMountPoint(m.Path, beneath+name); err != nil {
			return err
		}
	}
	return nil
}

func removeEmptyDirsIn(dir string) {
	entries, _ := os.ReadDir(dir) // what cannot be read stays
	for _, e := range entries {
		if e.IsDir() {
			removeEmptyDirsIn(dir + "/" + e.Name())
			_ = unix.Rmdir(dir + "/" + e.Name()) // unless it has a file or a mount
		}
	}
}

// makeMountPoint creates a directory or a file, whichever the source is.
func makeMountPoint(source, name string) error {
	if isDir(source + "/") {
		return os.Mkdir(name, 0o755)
	}
	return os.WriteFile(name, nil, 0o600)
}
