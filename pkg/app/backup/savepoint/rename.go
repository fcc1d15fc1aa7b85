package savepoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// This file changes the names in a place. No step copies content, and each may be repeated within its phase.

// A renamer reaches a place, its staging directory and its leftover through the directory above the place.
type renamer struct {
	rollback
	root      *os.Root
	failpoint func() error
	staging   *os.File
	parent    *openDir
	// A volume with a size is a project of its own, whose quota the staged files and the leftover are not part of.
	project, outerProject uint32
}

// An openDir is the directory of the last name, in which the next one usually is too.
type openDir struct {
	name string
	file *os.File
}

func (d *openDir) close() {
	if d.file != nil {
		_ = d.file.Close() // it is only a directory
	}
	*d = openDir{}
}

func (r rollback) withRenamer(use func(renamer) error) error {
	root, err := os.OpenRoot(filepath.Dir(r.Path))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	n := renamer{rollback: r, root: root, parent: &openDir{}, outerProject: quota.ProjectOf(r.Staging)}
	defer n.parent.close()
	n.staging, err = root.OpenFile(n.at(r.Staging, ""), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = n.staging.Close() }() // it is only a directory
	n.project = n.outerProject
	if info, err := os.Lstat(r.Path); err == nil && info.IsDir() {
		n.project = quota.ProjectOf(r.Path)
	}
	return use(n)
}

// replace renames a staged file over a present one.
func (r rollback) replace(f file, present string) error {
	return r.withRenamer(func(n renamer) error { return n.arrive(arrival{File: f, Names: []string{present}}) })
}

// remove deletes some names of present files.
func (r rollback) remove(names []string) error {
	return r.withRenamer(func(n renamer) (err error) {
		for _, name := range names {
			err = errors.Join(err, n.root.Remove(n.at(n.Path, name)))
		}
		return err
	})
}

func (r rollback) carryOut(p phase, failpoint func() error) error {
	return r.withRenamer(func(n renamer) error {
		n.failpoint = failpoint
		return n.carryOutPhase(p)
	})
}

func (n renamer) carryOutPhase(p phase) error {
	switch p {
	case linking:
		return forEach(n, n.Change.Arriving, n.link)
	case leaving:
		return forEach(n, n.Change.Leaving, n.leave)
	case arriving:
		if err := forEach(n, n.Change.Arriving, n.arrive); err != nil {
			return err
		}
		buffer := make([]byte, treecopy.XattrMax)
		return forEach(n, n.Change.Finishing, func(f file) error {
			return n.inParent(f.Name, func(dir int, base string) error {
				if f.isRegular() && f.IsAt(dir, base, buffer) { // restic has set them
					return nil
				}
				return f.SetAttributes(dir, base, buffer)
			})
		})
	}
	return nil
}

func forEach[T arrival | file | string](n renamer, all []T, step func(T) error) error {
	for _, one := range all {
		if err := n.failpoint(); err != nil {
			return err
		}
		if err := step(one); err != nil {
			return err
		}
	}
	return nil
}

// at returns the name in the root of a name below a directory.
func (n renamer) at(dir, name string) string {
	relative, _ := filepath.Rel(n.root.Name(), dir) // both are absolute
	return filepath.Join(relative, name)
}

func (n renamer) exists(name string) bool {
	_, err := n.root.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

func (n renamer) inParent(name string, use func(dir int, base string) error) error {
	path := filepath.Join(n.Path, name)
	if dir := filepath.Dir(path); dir != n.parent.name {
		file, err := n.root.OpenFile(n.at(dir, ""), os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return err
		}
		n.parent.close()
		*n.parent = openDir{dir, file}
	}
	if err := use(int(n.parent.file.Fd()), filepath.Base(path)); err != nil {
		return fmt.Errorf("at %q: %w", name, err)
	}
	return nil
}

func (n renamer) link(a arrival) error {
	staged := n.at(n.Staging, stagedName(a.File))
	if a.Present == "" || n.exists(staged) {
		return nil
	}
	return n.root.Link(n.at(n.Path, a.Present), staged)
}

func (n renamer) leave(name string) error {
	from, to := n.at(n.Path, name), n.at(n.Leftover, name)
	if n.exists(from) {
		if err := n.root.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err := n.root.Rename(from, to); err != nil {
			return err
		}
	}
	return n.transfer(filepath.Join(n.Leftover, name), n.outerProject)
}

// transfer moves a tree to the quota of a project. Links and devices take no space, and stay in theirs.
func (n renamer) transfer(tree string, project uint32) error {
	if n.project == n.outerProject {
		return nil
	}
	return filepath.WalkDir(tree, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() && !entry.Type().IsRegular() {
			return err
		}
		return quota.Transfer(name, project)
	})
}

// arrive makes the first name last for a staged file, so that a staged file which is gone has all its names.
func (n renamer) arrive(a arrival) error {
	staged, isStaged := stagedName(a.File), a.File.isRegular() || a.Present != ""
	var info unix.Stat_t
	if isStaged && errors.Is(unix.Fstatat(int(n.staging.Fd()), staged, &info, unix.AT_SYMLINK_NOFOLLOW), unix.ENOENT) {
		return nil
	}
	for _, name := range a.Names {
		if err := n.inParent(name, removeSocket); err != nil {
			return err
		}
	}
	if !isStaged {
		err := n.inParent(a.Names[0], a.File.Create)
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return n.addNames(n.at(n.Path, a.Names[0]), a.Names[1:])
	}
	if err := n.transfer(filepath.Join(n.Staging, staged), n.project); err != nil {
		return err
	}
	if err := n.addNames(n.at(n.Staging, staged), a.Names[1:]); err != nil {
		return err
	}
	return n.inParent(a.Names[0], func(dir int, base string) error { return unix.Renameat(int(n.staging.Fd()), staged, dir, base) })
}

func (n renamer) addNames(inode string, names []string) error {
	for _, name := range names {
		err := n.root.Link(inode, n.at(n.Path, name))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// removeSocket is needed because no scan sees a socket, so that none has left.
func removeSocket(dir int, base string) error {
	var info unix.Stat_t
	if unix.Fstatat(dir, base, &info, unix.AT_SYMLINK_NOFOLLOW) != nil || info.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return nil
	}
	return unix.Unlinkat(dir, base, 0)
}
