package backend

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/atomicfile"
)

// Install puts a snapshot from another member, already whole and synced at path, in the
// place of the file. Power may fail at any point: then the old file is still there, or the
// new one.
func (b *Backend) Install(path string) error {
	b.write.Lock()
	defer b.write.Unlock()
	defer b.sums.forget()
	b.copy = nil
	b.values.replace()
	return b.replace(path)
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
	db, err := openMapped(b.path)
	if err != nil {
		return fmt.Errorf("cannot reopen %s: %w", b.path, err)
	}
	b.mu.Lock()
	old := b.db
	b.db = &file{DB: db}
	b.mu.Unlock()
	b.measure()
	b.retired.Go(func() { old.close() })
	return nil
}
