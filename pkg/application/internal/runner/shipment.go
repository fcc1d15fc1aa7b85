package runner

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// receiptFile has the fingerprint of each file as it was last written, by its path.
const receiptFile = "files.json"

// replacedFile has the last replaced version of each file that a service had changed, by its path.
const replacedFile = "replaced.json"

// A replacedVersion is what a service had made of the file with this receipt.
type replacedVersion struct{ Path, Receipt string }

// A shipment is the files that travel with the services. They share directories with what the
// services write, so a file is written only when a revision changes it, and deleted only if nobody else has.
type shipment struct {
	local      project.Local
	wanted     map[string]project.File
	owners     map[string]project.Owner
	mounted    map[string]bool // the sources of bind mounts, also those without files
	seeds      *seeds
	treatments map[string]treatment // by source, decided BEFORE the first file changes
	document   string
	reopened   []string
}

func (v *survey) shipment() shipment {
	seeds := v.seeds()
	s := shipment{
		local: v.local, seeds: seeds, document: v.document, reopened: v.reopened(),
		wanted: map[string]project.File{}, owners: map[string]project.Owner{}, mounted: map[string]bool{}, treatments: map[string]treatment{},
	}
	for _, source := range seeds.sources {
		s.treatments[source] = seeds.treat(seeds.sourceOf(source), v.services)
	}
	for _, one := range slices.Backward(v.services) {
		for _, f := range one.Files {
			s.wanted[f.Path] = f
		}
		maps.Copy(s.owners, one.owners)
		for _, entry := range one.volumes() {
			s.mounted[strings.TrimPrefix(entry.Source, filesPrefix)] = true
		}
	}
	return s
}

func (s shipment) treat(name string) treatment { return s.treatments[s.seeds.sourceOf(name)] }

func fingerprint(f project.File) string {
	sum := sha256.Sum256(f.Data)
	return receiptOf(f.Mode, sum[:])
}

func receiptOf(mode fs.FileMode, sum []byte) string {
	return fmt.Sprintf("%o %.16x", uint32(mode), sum)
}

// contentOf leaves out the mode.
func contentOf(receipt string) string { return receipt[strings.Index(receipt, " ")+1:] }

// fingerprints returns those of a service's files, by path.
func (s service) fingerprints() map[string]string {
	all := map[string]string{}
	for _, f := range s.Files {
		all[f.Path] = fingerprint(f)
		if s.isOutline {
			all[f.Path] = receiptOf(f.Mode, f.Data)
		}
	}
	return all
}

func readReceipts(l project.Local) map[string]string {
	receipts := map[string]string{}
	text, _ := os.ReadFile(l.Path(receiptFile)) // without receipts, every file is new
	_ = json.Unmarshal(text, &receipts)
	return receipts
}

// deliver updates the files of one service, just BEFORE it is replaced.
func (s shipment) deliver(to service) error {
	return s.update(func(name string) bool {
		return slices.ContainsFunc(to.Files, func(f project.File) bool { return name == f.Path || strings.HasPrefix(name, f.Path+"/") })
	}, true)
}

// sweep deletes the files of the services that are gone.
func (s shipment) sweep() error { return s.update(func(string) bool { return true }, false) }

func (s shipment) update(selects func(name string) bool, write bool) error {
	concerns := func(name string) bool { return selects(name) && s.treat(name) == update }
	receipts := readReceipts(s.local)
	if err := os.MkdirAll(s.local.Path(project.FilesDir), 0o755); err != nil {
		return err
	}
	// A container may have put a symbolic link in the place of a directory.
	root, err := os.OpenRoot(s.local.Path(project.FilesDir))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	if err := s.catchUp(root, receipts); err != nil {
		return err
	}
	if err := s.announce(root, receipts, concerns, write); err != nil {
		return err
	}
	before := maps.Clone(receipts)
	if write {
		if err := s.adopt(root, receipts, selects); err != nil {
			return err
		}
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(receipts))) {
		f, isWanted := s.wanted[name]
		changesType := isWanted && f.Mode.IsDir() != isDirReceipt(receipts[name])
		isUnused := !isWanted && !s.mounted[name]
		isObsolete := isUnused || changesType
		if !concerns(name) || !isObsolete {
			continue
		}
		// A file that stays keeps its receipt, so that a service that comes back finds it as it left it.
		stays := removeUnchanged(root, name, receipts[name])
		if !stays || changesType {
			delete(receipts, name)
		}
	}
	intact := map[string]bool{} // the files and directories that were there
	for _, name := range slices.Sorted(maps.Keys(s.wanted)) {
		f := s.wanted[name]
		_, missing := root.Lstat(name)
		intact[name] = missing == nil
		isDeletedByService := intact[path.Dir(name)] && !s.mounted[name] && !s.seeds.isReadOnly(name)
		isAccountedFor := intact[name] || isDeletedByService
		isCurrent := isAccountedFor && receipts[name] == fingerprint(f) && !slices.Contains(s.reopened, name)
		if !write || isCurrent || !concerns(name) {
			continue
		}
		if err := s.deliverFile(root, f, receipts[name]); err != nil {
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

func isDirReceipt(receipt string) bool {
	var mode uint32
	_, _ = fmt.Sscanf(receipt, "%o", &mode) // a damaged one is no directory's
	return fs.FileMode(mode).IsDir()
}

// isAsWritten reports whether a file has the content of its receipt. A service may have changed its mode.
func isAsWritten(root *os.Root, name, receipt string) bool {
	info, err := root.Lstat(name)
	var data []byte
	switch {
	case err != nil:
	case info.Mode().Type() == fs.ModeSymlink:
		var target string
		target, err = root.Readlink(name)
		data = []byte(target)
	case info.Mode().IsRegular() && info.Size() <= project.MaxFileBytes:
		data, err = root.ReadFile(name)
	case !info.IsDir():
		return false
	}
	return err == nil && strings.HasSuffix(receipt, fmt.Sprintf(" %.16x", sha256.Sum256(data)))
}

func removeUnchanged(root *os.Root, name, receipt string) (stays bool) {
	if isAsWritten(root, name, receipt) {
		_ = root.Remove(name) // a directory with data in it stays
	}
	_, err := root.Lstat(name)
	return err == nil
}

func (s shipment) replaced() map[string]replacedVersion {
	all := map[string]replacedVersion{}
	text, _ := os.ReadFile(s.local.Path(replacedFile)) // without it, they stay where they are
	_ = json.Unmarshal(text, &all)
	return all
}

// setAside renames a file that a service has changed, and never over an earlier one.
func (s shipment) setAside(root *os.Root, name, receipt string, modified int64) error {
	for ; ; modified++ {
		aside := fmt.Sprintf("%s.%d.replaced", name, modified)
		if _, err := root.Lstat(aside); err == nil {
			continue
		}
		all := s.replaced()
		all[name] = replacedVersion{aside, receipt}
		if err := atomicfile.Write(s.local.Path(replacedFile), encode(all), 0o600); err != nil {
			return err
		}
		return root.Rename(name, aside)
	}
}

// writeFile replaces a file by a rename. What a service has written there is kept beside it, and
// returns with the revision that it was made from.
func (s shipment) writeFile(root *os.Root, f project.File, receipt string) error {
	if err := root.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	old, err := root.Lstat(f.Path)
	exists := err == nil
	if f.Mode.IsDir() && exists && old.IsDir() {
		return nil // its service may have given it an owner and a mode
	}
	if exists && old.IsDir() {
		exists = root.Remove(f.Path) != nil // the engine makes an empty one for a missing source
	}
	isOurs := isAsWritten(root, f.Path, receipt) || isAsWritten(root, f.Path, fingerprint(f))
	earlier := s.replaced()[f.Path]
	if exists && !isOurs {
		if err := s.setAside(root, f.Path, receipt, old.ModTime().Unix()); err != nil {
			return err
		}
	}
	isReleased := slices.Contains(s.reopened, f.Path) && !s.seeds.restores
	if earlier.Receipt == fingerprint(f) && !isReleased && root.Rename(earlier.Path, f.Path) == nil { // an operator may have deleted it
		return nil
	}
	staged := path.Join(path.Dir(f.Path), ".corebox-staged")
	if err := root.Remove(staged); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch f.Mode.Type() {
	case fs.ModeDir:
		err = root.Mkdir(staged, 0o700)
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
