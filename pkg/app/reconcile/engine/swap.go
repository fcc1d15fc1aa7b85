package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

func (*Engine) Swap(s state.Swap) error {
	if s.Emptied != "" {
		return moveIn(s.Emptied, s.Path)
	}
	if s.Entry != nil {
		s = entrySwap(filepath.Dir(s.Staged), filepath.Dir(s.Path), filepath.Dir(s.Aside), string(s.Entry))
	}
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

// asRenames replaces the swap of a mount point, which cannot be renamed, by swaps of its entries. With those swaps,
// the journal can finish it wherever swapEntries was interrupted. The services must have stopped.
func asRenames(swaps []state.Swap) (all []state.Swap, err error) {
	for _, s := range swaps {
		if dir := filepath.Dir(s.Staged); s.Staged != "" && observe.RealPath(dir) != dir { // a service may write to its parent
			return nil, fmt.Errorf("cannot replace %s: %s leads through a symbolic link", s.Path, dir)
		}
		if !spec.IsBelow(s.Path, s.Staged) {
			all = append(all, s)
			continue
		}
		entries, err := prepareEntries(s)
		if err != nil {
			return nil, fmt.Errorf("cannot replace %s: %w", s.Path, err)
		}
		all = append(all, entries...)
	}
	return all, nil
}

func prepareEntries(s state.Swap) (all []state.Swap, err error) {
	for _, dir := range []string{s.Staged, s.Aside} {
		if observe.RealPath(dir) != dir { // the service could write there
			return nil, fmt.Errorf("%s leads through a symbolic link", dir)
		}
	}
	arriving, err := os.ReadDir(s.Staged)
	if err != nil {
		return nil, err
	}
	leaving, err := os.ReadDir(s.Path)
	if err != nil {
		return nil, err
	}
	isDone := map[string]bool{treecopy.LostAndFound: true}
	for _, entry := range arriving {
		if !isDone[entry.Name()] {
			all = append(all, entrySwap(s.Staged, s.Path, s.Aside, entry.Name()))
		}
		isDone[entry.Name()] = true
	}
	for _, entry := range leaving {
		if !isDone[entry.Name()] { // it goes aside, where it displaces nothing
			all = append(all, entrySwap(s.Path, s.Aside, s.Aside, entry.Name()))
		}
	}
	return append(all, state.Swap{Path: s.Path, Emptied: s.Staged}), makeAside(s)
}

func entrySwap(from, to, aside, name string) state.Swap {
	s := state.Swap{Staged: filepath.Join(from, name), Path: filepath.Join(to, name), Aside: filepath.Join(aside, name), KeepsEmpty: true}
	if !utf8.ValidString(name) {
		s.Entry = []byte(name)
	}
	return s
}

func makeAside(s state.Swap) error {
	setAttributes, err := treecopy.Attributes(s.Path)
	if err != nil {
		return err
	}
	_ = unix.Rmdir(s.Aside) // an earlier attempt may have left it empty
	if err := os.Mkdir(s.Aside, 0o700); err != nil {
		return err
	}
	if err := setAttributes(s.Aside); err != nil {
		return err
	}
	return atomicfile.SyncAll(s.Aside)
}

// swapEntries follows asRenames, and makes its swaps without waiting for the disk after each.
func swapEntries(s state.Swap) error {
	if err := moveEntries(s.Path, s.Aside); err != nil {
		return err
	}
	return moveIn(s.Staged, s.Path)
}

func moveIn(staged, mountPoint string) error {
	if !observe.Exists(staged) { // it was done before
		return nil
	}
	if err := moveEntries(staged, mountPoint); err != nil {
		return err
	}
	return os.RemoveAll(staged)
}

// moveEntries also gives one directory the attributes of the other.
func moveEntries(from, to string) error {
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
