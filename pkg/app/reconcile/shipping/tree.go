package shipping

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A Tree is the files of a project on a node, beside the files that its services should have. All names are below project.FilesDir.
type Tree struct {
	*ledger
	spec.Request
	receipts map[string]string // the ledger's receipts that count
	wanted   map[string]string // the fingerprints, by name
	// reopened are the withheld files that a consent now releases, or that a revert takes back.
	reopened []string

	sources     []string // of all relative bind mounts
	writable    []string // the mounts' sources that a service can write to, or once could
	used        []string // the writable sources that a container has had
	mountPoints map[string]bool
	ceded       map[string]string // see findCeded
	written     map[string]bool   // what IsWritten has found
	innermost   map[string]string // what sourceOf has found
}

// Open needs only the project, the request and the record of some facts.
func Open(f *state.Facts) (*Tree, error) {
	l, err := readLedger(f.Local)
	if err != nil {
		return nil, err
	}
	s := &Tree{ledger: l, Request: f.Request, receipts: maps.Clone(l.delivered), wanted: map[string]string{}, mountPoints: f.Record.MountPoints(), written: map[string]bool{}, innermost: map[string]string{}}
	for _, d := range f.Record.Data {
		s.used = append(s.used, d.Writable...)
	}
	s.sources, s.writable = slices.Clone(s.used), slices.Clone(s.used)
	for _, one := range slices.Backward(s.Services) { // the first services belong to the newer revision
		s.add(one)
	}
	s.sources = slices.Compact(slices.Sorted(slices.Values(s.sources)))
	s.writable = slices.Compact(slices.Sorted(slices.Values(s.writable)))
	s.adopted = s.findAdopted(f.Record)
	s.ceded = s.findCeded(f.Record)
	return s, nil
}

func (s *Tree) add(one spec.Service) {
	for _, f := range one.Files {
		s.wanted[f.Path] = fingerprint(f)
		if s.Preview { // an outline has sums in the place of contents
			s.wanted[f.Path] = receiptOf(f.Mode, f.Data)
		}
		w, isListed := s.withheld[f.Path]
		releases := isListed && !w.Released && one.Consent.ReplaceFiles && s.isTrial()
		takesBack := w.Released && !s.isTrial() && s.Document != "" && w.Document != s.Document
		if releases || takesBack {
			s.reopened = append(s.reopened, f.Path)
			delete(s.receipts, f.Path)
		}
	}
	for _, entry := range one.VolumeEntries() {
		name, isShipped := strings.CutPrefix(entry.Source, spec.FilesPrefix)
		if isShipped {
			s.sources = append(s.sources, name)
		}
		if isShipped && !entry.ReadOnly {
			s.writable = append(s.writable, name)
		}
	}
}

func (s *Tree) isTrial() bool { return s.Purpose == spec.Trial }

// HasFiles reports whether a delivery has left any.
func (s *Tree) HasFiles() bool { return len(s.delivered)+len(s.intents) > 0 }

// Mounts returns the mounts of the project's files that a service can write to, or once could.
func (s *Tree) Mounts() (mounts []state.FileMount) {
	users := map[string][]string{}
	for _, one := range s.Services {
		for _, source := range s.sourcesOf(one) {
			users[source] = append(users[source], one.Name)
		}
	}
	for _, source := range s.sources {
		if s.sourceOf(source) == "" {
			continue
		}
		m := state.FileMount{Source: source, Services: users[source], IsWritten: s.IsWritten(source), Withheld: s.withheldIn(source), CanTakeBack: s.canTakeBack(source)}
		m.CededAs = s.ceded[source]
		m.Changed, m.Dropped = s.differences(source)
		m.CanMerge = m.IsWritten && len(s.mergeable(source)) > 0
		hasReceipts := slices.ContainsFunc(slices.Collect(maps.Keys(s.receipts)), func(name string) bool { return spec.IsBelow(source, name) })
		m.IsKnown = hasReceipts || slices.ContainsFunc(s.used, func(dir string) bool { return spec.Overlap(dir, source) })
		mounts = append(mounts, m)
	}
	return mounts
}

// sourceOf returns the innermost mount that has a file, or "" if no service could ever write to the file.
func (s *Tree) sourceOf(name string) string {
	source, isKnown := s.innermost[name]
	if !isKnown {
		source = s.findSource(name)
		s.innermost[name] = source
	}
	return source
}

func (s *Tree) findSource(name string) string {
	if !slices.ContainsFunc(s.writable, func(dir string) bool { return spec.IsBelow(dir, name) }) {
		return ""
	}
	return spec.Innermost(slices.Values(s.sources), name)
}

// sourcesOf returns the mounts that a service has files in, and that can be written to.
func (s *Tree) sourcesOf(one spec.Service) []string {
	sources := map[string]bool{}
	for _, f := range one.Files {
		sources[s.sourceOf(f.Path)] = true
	}
	delete(sources, "")
	return slices.Sorted(maps.Keys(sources))
}

// isReadOnly reports whether a file is in a mount, and in none that a service could ever write to.
func (s *Tree) isReadOnly(name string) bool {
	return s.sourceOf(name) == "" && slices.ContainsFunc(s.sources, func(source string) bool { return spec.IsBelow(source, name) })
}

// EditedByHand returns the read-only files of a service that differ on the node, and that the project has not changed.
func (s *Tree) EditedByHand(one spec.Service) (names []string) {
	root, err := s.openRoots()
	if err != nil {
		return nil
	}
	defer root.close()
	for _, f := range one.Files {
		if s.isReadOnly(f.Path) && s.receipts[f.Path] == s.wanted[f.Path] && !s.isDelivered(root, f.Path) {
			names = append(names, f.Path)
		}
	}
	return names
}

// Rewritten returns the files in a service's read-only directories that a delivery replaces or deletes.
func (s *Tree) Rewritten(one spec.Service) (names []string) {
	dirs := map[string]bool{}
	for _, f := range one.Files {
		dirs[f.Path] = f.Mode.IsDir()
	}
	for _, name := range slices.Sorted(maps.Keys(s.receipts)) {
		if dirs[path.Dir(name)] && s.isReadOnly(name) && s.receipts[name] != s.wanted[name] {
			names = append(names, name)
		}
	}
	return names
}

// IsWritten reports whether a mount is the service's, and not the project's. It is if it has a file more, less or other
// than was delivered, or if it was ceded and has any file. In doubt it is. Plans, deliveries and backups all go by this.
func (s *Tree) IsWritten(source string) bool {
	written, known := s.written[source]
	if !known {
		written = s.adopted[source] != "" || s.inspect(source) != nil
		s.written[source] = written
	}
	return written
}

// NoteWritten is for a mount whose changes are not in its files yet. It must come BEFORE Mounts.
func (s *Tree) NoteWritten(source string) { s.written[source] = true }

func (s *Tree) inspect(source string) error {
	root, err := s.openRoots()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer root.close()
	info, err := root.Lstat(source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	isOwn := func(name string) bool { return spec.IsBelow(source, name) && len(s.sourceOf(name)) <= len(source) }
	for name, receipt := range s.receipts {
		isMountPoint := name == source && info.IsDir() // the engine makes a directory for a file that is missing
		if isOwn(name) && !isDirReceipt(receipt) && !isMountPoint && !s.isDelivered(root, name) {
			return errWritten
		}
	}
	base, err := filepath.EvalSymlinks(root.own.Name())
	if err != nil {
		return err
	}
	return fs.WalkDir(root.own.FS(), source, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !isOwn(name) && entry.IsDir():
			return fs.SkipDir
		case isOwn(name) && IsContent(entry) && !s.mountPoints[path.Join(base, name)] && s.isCeded(name):
			return errWritten
		case name != source && s.receipts[name] != "" && !isDirReceipt(s.receipts[name]): // it was compared above
		case isOwn(name) && IsContent(entry) && !s.mountPoints[path.Join(base, name)] && !s.isDelivered(root, name):
			return errWritten
		}
		return nil
	})
}

// isDelivered also takes the file of a delivery that was cut short.
func (s *Tree) isDelivered(root roots, name string) bool {
	return slices.ContainsFunc([]string{s.receipts[name], s.wanted[name]}, func(receipt string) bool { return receipt != "" && isAsWritten(root, name, receipt) })
}

// differences returns the files of a mount that the project has changed or added since the last delivery, and the files that it has dropped.
func (s *Tree) differences(source string) (changed, dropped []string) {
	isIn := func(name string) bool { return spec.IsBelow(source, name) && s.sourceOf(name) == source } // the first is cheap
	for name, wanted := range s.wanted {
		if contentOf(wanted) != contentOf(s.receipts[name]) && isIn(name) && !isDirReceipt(wanted) {
			changed = append(changed, name)
		}
	}
	for name, receipt := range s.receipts {
		if s.wanted[name] == "" && isIn(name) && !isDirReceipt(receipt) {
			dropped = append(dropped, name)
		}
	}
	slices.Sort(changed)
	slices.Sort(dropped)
	return changed, dropped
}

var errWritten = errors.New("it has data")

// IsContent leaves out directories, sockets and the like.
func IsContent(entry fs.DirEntry) bool {
	return entry.Type().IsRegular() || entry.Type() == fs.ModeSymlink
}
