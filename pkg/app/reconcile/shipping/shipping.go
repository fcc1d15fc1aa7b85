// Package shipping writes the files that travel with a project's services. They share directories with what the
// services write, so a file is written only when a revision changes it, and deleted only if nobody else has changed it.
// A Tree tells package observe how the files are, and package decide decides which mounts Deliver may change.
//
// It runs on a node, in the helper process. Packages observe and engine call it.
package shipping

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A delivery is one change to a tree.
type delivery struct {
	*Tree
	files      map[string]project.File
	owners     map[string]project.Owner
	mounted    map[string]bool            // the sources of bind mounts, also the sources without files
	treatments map[string]state.Treatment // by source
}

func begin(f *state.Facts, treatments map[string]state.Treatment) (delivery, error) {
	tree, err := Open(f)
	s := delivery{Tree: tree, treatments: treatments, files: map[string]project.File{}, owners: map[string]project.Owner{}, mounted: map[string]bool{}}
	for _, one := range slices.Backward(f.Services) {
		for _, file := range one.Files {
			s.files[file.Path] = file
		}
		maps.Copy(s.owners, one.Owners)
		for _, entry := range one.VolumeEntries() {
			s.mounted[strings.TrimPrefix(entry.Source, spec.FilesPrefix)] = true
		}
	}
	return s, err
}

func (s delivery) treat(name string) state.Treatment { return s.treatments[s.sourceOf(name)] }

// Deliver updates the files of one service, just BEFORE it is replaced.
func Deliver(f *state.Facts, to spec.Service, treatments map[string]state.Treatment) error {
	s, err := begin(f, treatments)
	if err != nil {
		return err
	}
	if err := s.noteOverwrites(to); err != nil {
		return err
	}
	own := map[string]bool{}
	for _, file := range to.Files {
		own[file.Path] = true
	}
	return s.update(func(name string) bool {
		for !own[name] && name != path.Dir(name) {
			name = path.Dir(name)
		}
		return own[name]
	}, true)
}

// Sweep deletes the files of the services that are gone.
func Sweep(f *state.Facts, treatments map[string]state.Treatment) error {
	s, err := begin(f, treatments)
	if err != nil {
		return err
	}
	return s.update(func(string) bool { return true }, false)
}

func (s delivery) update(selects func(name string) bool, write bool) error {
	merged := map[string]bool{}
	for source, treatment := range s.treatments {
		if treatment != state.Merge {
			continue
		}
		for _, name := range s.mergeable(source) {
			merged[name] = true
		}
	}
	concerns := func(name string) bool { return selects(name) && (s.treat(name) == state.Update || merged[name]) }
	receipts := s.delivered
	if err := os.MkdirAll(s.local.Path(project.FilesDir), 0o755); err != nil {
		return err
	}
	// A container may have put a symbolic link in the place of a directory.
	root, err := s.openRoots()
	if err != nil {
		return err
	}
	defer root.close()
	if err := s.catchUp(root, receipts); err != nil {
		return err
	}
	if err := s.announce(root, receipts, concerns, write); err != nil {
		return err
	}
	before := maps.Clone(receipts)
	if write {
		if err := s.accept(root, receipts, selects); err != nil {
			return err
		}
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(receipts))) {
		f, isWanted := s.files[name]
		changesType := isWanted && f.Mode.IsDir() != isDirReceipt(receipts[name])
		isUnused := !isWanted && !s.mounted[name]
		isObsolete := isUnused || changesType
		if !concerns(name) || !isObsolete {
			continue
		}
		// A file that stays keeps its receipt, so that a service that comes back finds it as it left it.
		stays, err := s.remove(root, name, receipts[name])
		if err != nil {
			return fmt.Errorf("cannot set %s aside: %w", s.local.Path(project.FilesDir, name), err)
		}
		if !stays || changesType {
			delete(receipts, name)
		}
	}
	intact := map[string]bool{} // the files and directories that were there
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		if !write {
			break
		}
		f := s.files[name]
		_, missing := root.Lstat(name)
		intact[name] = missing == nil
		isDeletedByService := intact[path.Dir(name)] && !s.mounted[name] && !s.isReadOnly(name)
		isAccountedFor := intact[name] || isDeletedByService
		isCurrent := isAccountedFor && receipts[name] == fingerprint(f) && !slices.Contains(s.reopened, name)
		if isCurrent || !concerns(name) {
			continue
		}
		if err := s.deliverFile(root.beside(name), f, receipts[name]); err != nil {
			return fmt.Errorf("cannot write %s: %w", s.local.Path(project.FilesDir, name), err)
		}
		receipts[name] = fingerprint(f)
	}
	if err := s.updateOwners(root, func(name string) bool { return write && concerns(name) }); err != nil {
		return err
	}
	if maps.Equal(before, receipts) {
		return nil
	}
	return s.store(receipts)
}

func removeUnchanged(root roots, name, receipt string) (stays bool) {
	if isAsWritten(root, name, receipt) {
		_ = root.Remove(name) // a directory with data in it stays
	}
	_, err := root.Lstat(name)
	return err == nil
}

// setAside renames a file that a service has changed, and never over a file that was set aside earlier.
func (s delivery) setAside(root roots, name, receipt string, modified int64) error {
	for ; ; modified++ {
		aside := fmt.Sprintf("%s.%d.replaced", name, modified)
		if _, err := root.Lstat(aside); err == nil {
			continue
		}
		s.replaced[name] = replacedVersion{aside, receipt}
		if err := atomicfile.Write(s.local.Path(replacedFile), spec.Encode(s.replaced), 0o600); err != nil {
			return err
		}
		return root.Rename(name, aside)
	}
}

// writeFile replaces a file by a rename. What a service has written there is kept beside it, and
// returns with the revision that it was made from.
func (s delivery) writeFile(root roots, f project.File, receipt string) error {
	if err := root.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	old, err := root.Lstat(f.Path)
	exists := err == nil
	if f.Mode.IsDir() && exists && old.IsDir() {
		if s.sourceOf(f.Path) != "" { // its service may have given it an owner and a mode
			return nil
		}
		return s.setOwner(root, f.Path, f)
	}
	if exists && old.IsDir() {
		exists = root.Remove(f.Path) != nil // the engine makes an empty directory for a missing source
	}
	isOurs := isAsWritten(root, f.Path, receipt) && !s.isCededDatabase(f.Path) || isAsWritten(root, f.Path, fingerprint(f))
	earlier := s.replaced[f.Path]
	if exists && !isOurs {
		if err := s.setAside(root, f.Path, receipt, old.ModTime().Unix()); err != nil {
			return err
		}
	}
	isReleased := slices.Contains(s.reopened, f.Path) && s.isTrial()
	if earlier.Receipt == fingerprint(f) && !isReleased && root.Rename(earlier.Path, f.Path) == nil { // an operator may have deleted it
		return nil
	}
	staged := path.Join(path.Dir(f.Path), ".corebox-staged")
	if err := root.Remove(staged); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch f.Mode.Type() {
	case fs.ModeDir:
		err = root.MkdirAll(staged, 0o700)
	case fs.ModeSymlink:
		err = root.Symlink(string(f.Data), staged)
	default:
		err = root.WriteFile(staged, f.Data, 0o600)
	}
	if err != nil {
		return err
	}
	if err := s.setOwner(root, staged, f); err != nil {
		return err
	}
	return root.Rename(staged, f.Path)
}
