package boxd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// rootOnDisk returns the data root. If a disk is mounted at link, as at /var/lib/docker on other
// systems, a NEW engine stores there, and root becomes a link that records it. An engine that has
// data stays where it is.
func rootOnDisk(link, root string, mounted func(string) bool) (string, error) {
	if link == "" {
		return root, nil
	}
	if target, err := os.Readlink(root); err == nil {
		target = filepath.Join(filepath.Dir(root), target)
		if target != link && filepath.Dir(target) != link {
			return root, nil
		}
		if !mounted(link) {
			return "", fmt.Errorf("cannot start: the containers are on the disk at %s, which is not mounted; to start without them, remove the link %s", link, root)
		}
		return target, nil
	}
	if !mounted(link) || sameFile(link, root) || root != filepath.Join(filepath.Dir(link), "boxd") {
		return root, nil
	}
	if err := unix.Rmdir(root); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return root, nil
	}
	target := link
	if holdsOtherData(link) {
		target = filepath.Join(link, "boxd")
	}
	return target, os.Symlink(strings.TrimPrefix(target, filepath.Dir(root)+"/"), root)
}

// holdsOtherData is true for dockerd's data root, whose directories have the names of ours.
func holdsOtherData(dir string) bool {
	entries, err := os.ReadDir(dir)
	isOurs := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "box.db" })
	used := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" })
	if err != nil {
		return true
	}
	return used && !isOurs
}

func isMountPoint(dir string) bool {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, unix.AT_SYMLINK_NOFOLLOW, 0, &stat)
	return err == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
