package database

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// This file moves the extras, which are the files of a data directory that its dump does not stand for.

// extras returns the names of the extra files that are needed before the load, and the names of the remaining files.
func (l Loading) extras() (early, late []string, err error) {
	entries, err := os.ReadDir(l.Extras)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	configures := l.kind().configures
	for _, entry := range entries {
		switch name := entry.Name(); {
		case l.Owns(name, entry.IsDir()): // it would replace what is loaded
		case configures != nil && configures(name):
			early = append(early, name)
		default:
			late = append(late, name)
		}
	}
	return early, late, nil
}

// A dataDir is a data directory on the node.
type dataDir struct {
	source string // of its mount
	rest   string // the path below that, which the container controls
}

func (s *Server) dirOnNode() (dir dataDir, err error) {
	deepest := ""
	for _, m := range s.container.Mounts {
		target := s.container.resolve(m.Destination)
		rest, isBelow := below(target, s.Dir)
		if !isBelow || len(target) < len(deepest) {
			continue
		}
		deepest, dir = target, dataDir{m.Source, rest}
		if m.Type != mount.TypeBind && m.Type != mount.TypeVolume {
			dir.source = ""
		}
	}
	if dir.source == "" {
		return dir, fmt.Errorf("its data directory %s is in no volume or bind mount", s.Dir)
	}
	return dir, nil
}

// receive moves entries of a directory here, and gives them to this directory's owner. The container must be stopped.
func (d dataDir) receive(from string, names []string) error {
	source, err := os.Open(d.source)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // it is only a directory
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS}
	fd, err := unix.Openat2(int(source.Fd()), d.rest, how)
	if err != nil {
		return fmt.Errorf("cannot open the data directory: %w", err)
	}
	defer func() { _ = unix.Close(fd) }() // likewise
	var owner unix.Stat_t
	if err := unix.Fstat(fd, &owner); err != nil {
		return err
	}
	for _, name := range names {
		to := fmt.Sprintf("/proc/self/fd/%d/%s", fd, name)
		if err := os.RemoveAll(to); err != nil {
			return err
		}
		if err := move(filepath.Join(from, name), to, int(owner.Uid), int(owner.Gid)); err != nil {
			return fmt.Errorf("cannot move a file into the data directory: %w", err)
		}
	}
	return nil
}

// move follows no symlinks. Nothing may exist at its destination. Between file systems it copies, and leaves special files out.
func move(from, to string, uid, gid int) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = moveDir(from, to, uid, gid)
	} else {
		err = os.Rename(from, to)
	}
	switch {
	case !errors.Is(err, unix.EXDEV):
	case info.Mode().IsRegular():
		err = copyFile(from, to)
	case info.Mode().Type() == fs.ModeSymlink:
		err = copyLink(from, to)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	if err := os.Lchown(to, uid, gid); err != nil || info.Mode().Type() == fs.ModeSymlink {
		return err
	}
	if err := os.Chmod(to, info.Mode().Perm()); err != nil {
		return err
	}
	return plainfile.SetTimes(to, info.ModTime(), info.ModTime())
}

func moveDir(from, to string, uid, gid int) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, entry := range entries {
		if err := move(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()), uid, gid); err != nil {
			return err
		}
	}
	return nil
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // it was only read
	copied, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, source)
	return errors.Join(err, copied.Close())
}
