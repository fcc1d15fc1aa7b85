package shipping

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is about the directories of another project that a group has adopted for its relative mounts. Such a directory
// always counts as written, so only --replace-files and its revert change it.

// findAdopted returns the adopted directories by the sources of the mounts.
func (s *Tree) findAdopted(r state.Record) map[string]string {
	base, _ := filepath.EvalSymlinks(s.local.Path()) // without it there is no record
	dirs := map[string]string{}
	for _, source := range s.writable {
		dir := r.Adopted[path.Join(base, project.FilesDir, source)].Path
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			dirs[source] = dir
		}
	}
	return dirs
}

// HasOnlyFilesOf reports whether a path of the node is an exact copy of what the project has for a mount.
func (s *Tree) HasOnlyFilesOf(source, top string) bool {
	parent, err := os.OpenRoot(path.Dir(top))
	if err != nil {
		return false
	}
	root := roots{own: parent}
	defer root.close()
	missing := 0
	for name, receipt := range s.wanted {
		if spec.IsBelow(source, name) && !isDirReceipt(receipt) {
			missing++
		}
	}
	err = fs.WalkDir(parent.FS(), path.Base(top), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !IsContent(entry) {
			return err
		}
		rest, _ := spec.Below(path.Base(top), name)
		if receipt := s.wanted[path.Join(source, rest)]; receipt == "" || !isAsWritten(root, name, receipt) {
			return errWritten
		}
		missing--
		return nil
	})
	return err == nil && missing == 0
}

// FirstUnsent returns a file below a path of the node that the project does not have for a mount, or "".
func (s *Tree) FirstUnsent(source, top string) (unsent string) {
	_ = filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error { // it returns no error
		rest, _ := spec.Below(top, name)
		if err == nil && IsContent(entry) && s.wanted[path.Join(source, rest)] == "" {
			unsent = name
			return fs.SkipAll
		}
		return nil
	})
	return unsent
}

// FirstDiffering returns a file of the project's mount that a directory of the node does not have just so, or "".
func (s *Tree) FirstDiffering(source, top string) string {
	dir, err := os.OpenRoot(top)
	if err != nil { // it is a single file
		return ""
	}
	root := roots{own: dir}
	defer root.close()
	for _, name := range slices.Sorted(maps.Keys(s.wanted)) {
		rest, isInside := spec.Below(source, name)
		if isInside && s.sourceOf(name) == source && !isDirReceipt(s.wanted[name]) && !isAsWritten(root, rest, s.wanted[name]) {
			return name
		}
	}
	return ""
}

// roots is an os.Root for the names below project.FilesDir, also for the names that are in an adopted directory.
type roots struct {
	own      *os.Root
	adopted  map[string]*os.Root // by source
	sourceOf func(name string) string
}

func (s *Tree) openRoots() (r roots, err error) {
	r = roots{adopted: map[string]*os.Root{}, sourceOf: s.sourceOf}
	r.own, err = os.OpenRoot(s.local.Path(project.FilesDir))
	if err != nil {
		return r, err
	}
	for source, dir := range s.adopted {
		root, err := os.OpenRoot(dir)
		if err != nil {
			r.close()
			return r, err
		}
		r.adopted[source] = root
	}
	return r, nil
}

func (r roots) close() {
	_ = r.own.Close() // it is only a directory
	for _, root := range r.adopted {
		_ = root.Close() // it is only a directory
	}
}

func (r roots) at(name string) (*os.Root, string) {
	for source, root := range r.adopted {
		if rest, isInside := spec.Below(source, name); isInside && r.sourceOf(name) == source {
			return root, path.Clean(rest)
		}
	}
	return r.own, name
}

// beside returns the roots in which all names lead to where one file is, for its staged and its replaced versions.
func (r roots) beside(name string) roots {
	if len(r.adopted) > 0 {
		source := r.sourceOf(name)
		r.sourceOf = func(string) string { return source }
	}
	return r
}

// Rename takes two names of one mount.
func (r roots) Rename(from, to string) error {
	root, from := r.at(from)
	_, to = r.at(to)
	return root.Rename(from, to)
}

func (r roots) Symlink(target, name string) error {
	root, rest := r.at(name)
	return root.Symlink(target, rest)
}

func (r roots) ReadDir(name string) ([]fs.DirEntry, error) {
	root, rest := r.at(name)
	return fs.ReadDir(root.FS(), rest)
}

func (r roots) Lstat(name string) (fs.FileInfo, error) {
	root, rest := r.at(name)
	return root.Lstat(rest)
}

func (r roots) Readlink(name string) (string, error) {
	root, rest := r.at(name)
	return root.Readlink(rest)
}

func (r roots) ReadFile(name string) ([]byte, error) {
	root, rest := r.at(name)
	return root.ReadFile(rest)
}

func (r roots) Remove(name string) error {
	root, rest := r.at(name)
	return root.Remove(rest)
}

func (r roots) MkdirAll(name string, mode fs.FileMode) error {
	root, rest := r.at(name)
	return root.MkdirAll(rest, mode)
}

func (r roots) WriteFile(name string, data []byte, mode fs.FileMode) error {
	root, rest := r.at(name)
	return root.WriteFile(rest, data, mode)
}

func (r roots) Lchown(name string, uid, gid int) error {
	root, rest := r.at(name)
	return root.Lchown(rest, uid, gid)
}

func (r roots) Chmod(name string, mode fs.FileMode) error {
	root, rest := r.at(name)
	return root.Chmod(rest, mode)
}
