package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/atomicfile"
)

func (*Engine) Swap(s state.Swap) error {
	if _, err := os.Lstat(s.Staged); errors.Is(err, fs.ErrNotExist) { // it was made before
		return atomicfile.SyncDir(filepath.Dir(s.Aside))
	}
	if spec.IsBelow(s.Path, s.Staged) {
		return swapEntries(s)
	}
	if !s.KeepsEmpty {
		_ = unix.Rmdir(s.Path) // it fails for what is worth keeping
	}
	if err := rename(s.Path, s.Aside); err != nil && !errors.Is(err, unix.ENOENT) {
		return err
	}
	if err := os.Rename(s.Staged, s.Path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(s.Path))
}

func rename(from, to string) error {
	return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
}

// swapEntries is for a mount point, which cannot be renamed. Aside gets its name only when it has ALL the
// old entries, so after a crash it tells whose those at Path are.
func swapEntries(s state.Swap) error {
	if !observe.Exists(s.Aside) {
		partial := s.Aside + ".partial"
		if err := os.MkdirAll(partial, 0o700); err != nil {
			return err
		}
		if err := moveEntries(s.Path, partial); err != nil {
			return err
		}
		if err := rename(partial, s.Aside); err != nil {
			return err
		}
		if err := atomicfile.SyncAll(s.Path); err != nil {
			return err
		}
	}
	if err := moveEntries(s.Staged, s.Path); err != nil {
		return err
	}
	return os.RemoveAll(s.Staged)
}

// moveEntries also gives one directory the attributes of the other.
func moveEntries(from, to string) error {
	for _, dir := range []string{from, to} {
		if observe.RealPath(dir) != dir { // the service could write there
			return fmt.Errorf("%s leads through a symbolic link", dir)
		}
	}
	setAttributes, err := treecopy.Attributes(from)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() == treecopy.LostAndFound {
			continue
		}
		if err := rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return fmt.Errorf("cannot move %s: %w", entry.Name(), err)
		}
	}
	if err := setAttributes(to); err != nil {
		return err
	}
	return atomicfile.SyncAll(to)
}
