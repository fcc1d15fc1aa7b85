//go:build !client

package change

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// A Log is the undo log of a tree. Its file exists while a transaction is open. The caller
// makes sure that one process uses it at a time.
type Log struct {
	Tree Tree
	File string
}

// Open reports whether a transaction awaits Commit or Rollback.
func (l Log) Open() bool {
	_, err := os.Lstat(l.File)
	return err == nil
}

// Touches reports whether the open transaction, if any, changes a path.
func (l Log) Touches(path string) bool {
	var logged []struct {
		Path string `json:"path"`
	}
	if jsonfile.Read(l.File, &logged) != nil {
		return false // Rollback reports a log that cannot be read
	}
	for _, c := range logged {
		if c.Path == path {
			return true
		}
	}
	return false
}

// Apply opens a transaction and makes the changes in order. On an error it rolls back.
func (l Log) Apply(changes []Change) error {
	if err := l.begin(changes); err != nil {
		return err
	}
	for _, c := range changes {
		if err := l.Tree.put(c.Path, c.New); err != nil {
			_, undoErr := l.Rollback()
			return errors.Join(err, undoErr)
		}
	}
	return os.WriteFile(l.wholeMark(), nil, 0o600)
}

// Write makes changes that the caller has logged. It makes all that it can.
func (t Tree) Write(changes []Change) (failed error) {
	for _, c := range changes {
		err := t.put(c.Path, c.New)
		if isGone := c.New.Kind == Absent && missing(err); !isGone {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func (l Log) wholeMark() string { return l.File + ".whole" }

// Whole reports whether Apply ran to its end and no Rollback has begun. A process other than
// the one that called Apply must check it before Commit.
func (l Log) Whole() bool {
	_, err := os.Lstat(l.wholeMark())
	return err == nil
}

func (l Log) begin(changes []Change) error {
	if l.Open() {
		return errors.New("cannot begin a transaction: another is open")
	}
	text, err := encodeLog(changes)
	if err != nil {
		return err
	}
	return atomicfile.Write(l.File, text, 0o600)
}

// Commit makes the open transaction final.
func (l Log) Commit() error {
	// The mark goes FIRST: one that outlived its log would vouch for the next transaction.
	if err := os.RemoveAll(l.wholeMark()); err != nil {
		return err
	}
	if err := os.Remove(l.File); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(l.File))
}

// Rollback undoes the open transaction, if any, and returns the changes that this took. It
// restores all that it can; after an error the transaction stays open.
func (l Log) Rollback() ([]Change, error) {
	if !l.Open() {
		return nil, nil
	}
	undone, err := l.undo(false)
	if err != nil {
		return undone, err
	}
	return undone, l.Commit()
}

// Undo is Rollback of an open transaction, but leaves it open until Commit. It also returns
// the changes that were never made or are undone already, with an unknown (absent) Old, so
// that a caller which was interrupted after Undo can act on all of them again.
func (l Log) Undo() ([]Change, error) { return l.undo(true) }

func (l Log) read() (entries []logged, err error) {
	err = jsonfile.Read(l.File, &entries)
	if err != nil {
		return nil, fmt.Errorf("cannot read the undo log %s: %w", l.File, err)
	}
	return entries, nil
}

// Reversal returns what a rollback of the open transaction, if any, would write. The changes have no Old.
func (l Log) Reversal() (changes []Change, err error) {
	entries, err := l.read()
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range slices.Backward(entries) {
		changes = append(changes, Change{Path: e.Path, New: e.Old})
	}
	return changes, err
}

func (l Log) undo(all bool) (undone []Change, err error) {
	entries, err := l.read()
	if err != nil {
		return nil, err
	}
	failed := os.RemoveAll(l.wholeMark())
	for _, c := range slices.Backward(entries) {
		// Best effort: the directory may be absent or read-only.
		_ = l.Tree.inParent(c.Path, func(dir int, _ string) error { return remove(dir, temporary) })
		now, err := l.Tree.Lookup(c.Path)
		if err == nil && now.Equal(c.Old) {
			if all {
				undone = append(undone, Change{Path: c.Path, New: c.Old})
			}
			continue
		}
		if err := l.Tree.put(c.Path, c.Old); err == nil {
			undone = append(undone, Change{Path: c.Path, Old: now, New: c.Old})
		} else if !missing(err) {
			failed = errors.Join(failed, err)
		}
	}
	return undone, failed
}
