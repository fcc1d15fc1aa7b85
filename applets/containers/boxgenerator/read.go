package boxgenerator

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/dropin"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

// A search is what was found below the unit directories.
type search struct {
	dirs     []string // every directory that may hold drop-in directories, by priority
	paths    []string // of unit files; one of each name
	warnings []string
}

// read finds all unit files. One in an earlier directory hides those of the same name.
func read(roots []string) (files []*quadlet.File, warnings []string, err error) {
	var s search
	var errs []error
	for _, root := range roots {
		if err := s.walk(root); err != nil {
			errs = append(errs, cli.Cannot("read", root, err))
		}
	}
	for _, path := range s.paths {
		if f, err := s.parse(path); err != nil {
			errs = append(errs, err)
		} else {
			files = append(files, f)
		}
	}
	return files, s.warnings, errors.Join(errs...)
}

func (s *search) walk(root string) error {
	kinds := append([]string{".pod", ".kube", ".artifact"}, quadlet.Extensions...) // Convert refuses the first three
	users := filepath.Join(root, "users") + "/"
	return filepath.WalkDir(root+"/", func(path string, entry fs.DirEntry, err error) error { // the slash follows a symlink
		switch rootless := strings.HasPrefix(path+"/", users); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case entry.IsDir():
			if !rootless {
				s.dirs = append(s.dirs, path)
			}
		case !slices.Contains(kinds, filepath.Ext(path)):
		case rootless:
			s.warnings = append(s.warnings, path+" is ignored: rootless containers are not supported")
		case !slices.ContainsFunc(s.paths, func(other string) bool { return filepath.Base(other) == entry.Name() }):
			s.paths = append(s.paths, path)
		}
		return nil
	})
}

// parse reads a file with its drop-ins, such as web.container.d/memory.conf.
func (s *search) parse(path string) (*quadlet.File, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, cli.Cannot("read", path, err)
	}
	f, err := quadlet.Parse(path, string(text))
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, name := range quadlet.DropInDirs(path) {
		for _, dir := range s.dirs {
			dirs = append(dirs, filepath.Join(dir, name))
		}
	}
	more, err := dropin.Files(dirs)
	for _, path := range more {
		text, readErr := os.ReadFile(path)
		err = errors.Join(err, readErr, f.Add(path, string(text)))
	}
	return f, err
}
