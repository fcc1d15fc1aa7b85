package quadlet

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// SearchPath has the directories that podman reads, the strongest first.
const SearchPath = "/run/containers/systemd:/etc/containers/systemd:/usr/share/containers/systemd"

// A Tree has the files of a node, as they are or as a change would leave them. Its methods are those of package os.
type Tree interface {
	ReadDir(name string) ([]fs.DirEntry, error)
	ReadFile(name string) ([]byte, error)
}

// A search is what was found below the unit directories.
type search struct {
	tree     Tree
	dirs     []string // every directory that may hold drop-in directories, by priority
	paths    []string // of unit files; one of each name
	warnings []string
	errs     []error
}

// Read finds all unit files, with their drop-ins. One in an earlier directory hides those of the same name.
// A file that cannot be read is an error, and no hindrance for the others.
func Read(tree Tree, roots []string) (files []*File, warnings []string, err error) {
	s := search{tree: tree}
	for _, root := range roots {
		s.walk(root, filepath.Join(root, "users"), false)
	}
	for _, name := range s.paths {
		if f, err := s.parse(name); err != nil {
			s.errs = append(s.errs, err)
		} else {
			files = append(files, f)
		}
	}
	return files, s.warnings, errors.Join(s.errs...)
}

func (s *search) walk(dir, usersDir string, rootless bool) {
	kinds := slices.Concat(Extensions, Unsupported)
	entries, err := s.tree.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.errs = append(s.errs, cli.Cannot("read", dir, err))
	}
	if err == nil && !rootless {
		s.dirs = append(s.dirs, dir)
	}
	var below []string
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		switch {
		case entry.IsDir():
			below = append(below, name)
		case !slices.Contains(kinds, strings.ToLower(filepath.Ext(name))):
		case !slices.Contains(kinds, filepath.Ext(name)):
			s.warnings = append(s.warnings, name+" is ignored: its extension must be in lower case")
		case rootless:
			s.warnings = append(s.warnings, name+" is ignored: rootless containers are not supported")
		case !slices.ContainsFunc(s.paths, func(other string) bool { return filepath.Base(other) == entry.Name() }):
			s.paths = append(s.paths, name)
		}
	}
	for _, name := range below { // AFTER the files, which hide those of the same name there
		s.walk(name, usersDir, rootless || name == usersDir)
	}
}

// parse reads a file with its drop-ins, such as web.container.d/memory.conf.
func (s *search) parse(name string) (*File, error) {
	dropIns, err := s.dropIns(name)
	if err != nil {
		return nil, err
	}
	f := &File{Path: name}
	for _, part := range append([]string{name}, dropIns...) {
		text, err := s.tree.ReadFile(part)
		if err != nil {
			return nil, cli.Cannot("read", part, err)
		}
		if err := f.Add(part, string(text)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// dropIns returns the drop-ins of a file, sorted by their names. The most specific one hides the others of its name.
func (s *search) dropIns(file string) ([]string, error) {
	paths := map[string]string{}
	for _, name := range DropInDirs(file) {
		for _, parent := range s.dirs {
			dir := filepath.Join(parent, name)
			entries, err := s.tree.ReadDir(dir)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, cli.Cannot("read", dir, err)
			}
			for _, e := range entries {
				if paths[e.Name()] == "" && filepath.Ext(e.Name()) == ".conf" {
					paths[e.Name()] = filepath.Join(dir, e.Name())
				}
			}
		}
	}
	return lists.InKeyOrder(paths), nil
}

// Paths returns the file's own path, and those of its drop-ins that have a setting.
func (f *File) Paths() []string {
	paths := []string{f.Path}
	for _, l := range f.lines {
		paths = append(paths, l.path)
	}
	return slices.Compact(paths)
}
