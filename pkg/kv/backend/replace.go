package backend

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A Candidate is a snapshot from another member that has passed Check.
type Candidate struct {
	Index    uint64 // the last entry that it holds
	path     string
	source   *source // nil unless the versions have been read
	versions []*mvcc.Version
}

// Examine checks a snapshot from another member, whole and synced at path. If preload is set, it reads
// the versions in the same pass, for the Load that follows InstallCandidate.
func (b *Backend) Examine(path string, preload bool) (*Candidate, error) {
	c := &Candidate{path: path}
	var visit visitor
	if preload && b.values != nil {
		c.source = b.values.newSource()
		visit = collect(&c.versions, c.source.cache.NewVersion)
	}
	file, err := (&Backend{path: path}).open(visit)
	if err != nil {
		return nil, err
	}
	c.Index, _ = file.Index()
	return c, file.Close()
}

// Install puts a snapshot from another member, already whole and synced at path, in the
// place of the file. Power may fail at any point: then the old file is still there, or the
// new one. An old file that is damaged is kept, under the name Damaged.
func (b *Backend) Install(path string) error { return b.InstallCandidate(&Candidate{path: path}) }

// InstallCandidate is Install. Nothing may be committed before the next Load.
func (b *Backend) InstallCandidate(c *Candidate) error {
	b.write.Lock()
	defer b.write.Unlock()
	defer b.sums.forget()
	b.copy = nil
	if b.Damage() != nil {
		if err := errors.Join(os.RemoveAll(Damaged(b.path)+manifestSuffix), os.RemoveAll(Damaged(b.path))); err != nil {
			return err
		}
		if err := os.Link(b.path, Damaged(b.path)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		_ = os.Link(b.path+manifestSuffix, Damaged(b.path)+manifestSuffix) // if there is one
	}
	if err := b.dropManifest(); err != nil {
		return err
	}
	b.values.replace(c.source)
	if err := b.replace(c.path); err != nil {
		return err
	}
	b.loaded, c.versions = c.versions, nil
	b.dropDamage()
	b.damage.Store(nil)
	b.renewSmallManifest()
	return nil
}

// Damaged returns where a damaged file is kept when another takes its place.
func Damaged(path string) string { return path + ".damaged" }

// SetAside renames a file that is not in use to Damaged, with its manifest. It can be repeated.
func SetAside(path string) error {
	for _, suffix := range []string{manifestSuffix, ""} {
		if err := os.Rename(path+suffix, Damaged(path)+suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// replace leaves the old file to those who read it: it is gone when the last one closes it.
func (b *Backend) replace(path string) (err error) {
	if err := os.Rename(path, b.path); err != nil {
		return fmt.Errorf("cannot replace %s: %w", b.path, err)
	}
	defer func() { b.unlinked = err }()
	if err := atomicfile.SyncDir(filepath.Dir(b.path)); err != nil {
		return fmt.Errorf("cannot replace %s: %w", b.path, err)
	}
	db, err := openFile(b.path)
	if err != nil {
		return fmt.Errorf("cannot reopen %s: %w", b.path, err)
	}
	b.mu.Lock()
	old := b.db
	b.db = db
	b.mu.Unlock()
	b.measure()
	if old != nil {
		b.retired.Go(func() { old.close() })
	}
	return nil
}
