package sysext

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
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

// checkNoMountsAside refuses to replace a directory of an extension that the owner has mounted something in.
// A program would write beside that disk in the meantime.
func checkNoMountsAside() error {
	mounts, err := mountinfo.Self()
	for _, m := range mounts {
		name, isAside := strings.CutPrefix(m.Path, aside)
		isInExtension := strings.HasPrefix(name, "/opt/") || strings.HasPrefix(name, "/usr/")
		if isAside && isInExtension && !strings.HasSuffix(name, mergedMark) {
			return fmt.Errorf("%s is mounted in a directory of one; reboot, or unmount it first", name)
		}
	}
	return err
}

// removeEmptyDirsIn removes the mount points that earlier boots have created.
func removeEmptyDirsIn(dir string) {
	entries, _ := os.ReadDir(dir) // what cannot be read stays
	for _, e := range entries {
		if e.IsDir() {
			removeEmptyDirsIn(dir + "/" + e.Name())
			_ = unix.Rmdir(dir + "/" + e.Name()) // unless it has a file or a mount
		}
	}
}
