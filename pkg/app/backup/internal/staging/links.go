package staging

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// This file restores the hard links between two mounts, which restic saves and downloads apart. See frozen.LinkAttribute.

// A linkedFile is one version of an inode. The snapshots of two services may have different ones.
type linkedFile struct {
	mark     string
	size     int64
	modified unix.Timespec
}

// Links has a staged path of each file that may have a link in a later arrival.
type Links map[linkedFile]string

// Join takes new arrivals while no container can reach them. It remembers none that a container can reach afterwards.
func (l Links) Join(arrivals []Arrival) error {
	for _, a := range arrivals {
		if err := l.joinTree(a.Staged); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(arrivals, func(a Arrival) bool { return a.IsExposed || treecopy.IsMountPoint(a.Place.Path) }) {
		clear(l)
	}
	return nil
}

func (l Links) joinTree(top string) error {
	unmarked := map[uint64]linkedFile{} // by inode, for their further names
	return filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		if name == top && errors.Is(err, fs.ErrNotExist) { // no files have come for it
			return nil
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		var info unix.Stat_t
		if err := unix.Lstat(name, &info); err != nil {
			return err
		}
		mark := make([]byte, 64)
		if size, err := unix.Lgetxattr(name, frozen.LinkAttribute, mark); err == nil {
			unmarked[info.Ino] = linkedFile{string(mark[:size]), info.Size, info.Mtim}
			if err := unix.Lremovexattr(name, frozen.LinkAttribute); err != nil {
				return err
			}
		}
		file, wasMarked := unmarked[info.Ino]
		if !wasMarked {
			return nil
		}
		return l.join(file, name)
	})
}

// join leaves two files if they are on different disks now.
func (l Links) join(file linkedFile, name string) error {
	dir := filepath.Dir(name)
	var before unix.Stat_t
	if err := unix.Lstat(dir, &before); err != nil {
		return err
	}
	link := filepath.Join(dir, ".corebox-link-"+operation.NewID())
	if l[file] == "" || os.Link(l[file], link) != nil {
		l[file] = name
		return nil
	}
	if err := os.Rename(link, name); err != nil {
		return err
	}
	if err := os.RemoveAll(link); err != nil { // a rename does nothing to two names of one file
		return err
	}
	return unix.UtimesNano(dir, []unix.Timespec{before.Atim, before.Mtim})
}
