// Package firstboot stores whether a node has yet to complete its first boot, and returns a
// node to that state. init and nodectl share it, so it stays small.
package firstboot

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// A State is the mount point of STATE: /var on a running node.
type State string

const resetName = ".corebox-reset"

// ResetNote is the name of the one file in STATE that outlasts a reset.
const ResetNote = ".corebox-reset-note"

// corebox-provision.service has a condition on this path.
func (s State) marker() string { return filepath.Join(string(s), "lib/corebox/first-boot") }

// Begin marks the first boot as pending. Call it BEFORE the machine ID is stored: a node
// with an ID and no mark is never provisioned.
func (s State) Begin() error { return atomicfile.Write(s.marker(), nil, 0o644) }

// Pending reports whether the first boot has begun and has not completed.
func (s State) Pending() bool {
	_, err := os.Lstat(s.marker())
	return err == nil
}

// Complete ends the first boot, once all that it wrote is on the disk.
func (s State) Complete() error {
	if err := atomicfile.SyncAll(string(s)); err != nil {
		return err
	}
	return remove(s.marker())
}

// RequestReset makes the next boot erase STATE.
func (s State) RequestReset() error {
	return atomicfile.Write(filepath.Join(string(s), resetName), nil, 0o600)
}

// Reset erases STATE if that was requested. The request is removed last, so an interrupted
// reset resumes. It is removed even if a file cannot be: otherwise every boot would erase.
func (s State) Reset() (requested bool, err error) {
	request := filepath.Join(string(s), resetName)
	if _, err := os.Lstat(request); err != nil {
		return false, nil
	}
	entries, err := os.ReadDir(string(s))
	for _, entry := range entries {
		if name := entry.Name(); name != resetName && name != ResetNote && name != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(string(s), name)))
		}
	}
	err = errors.Join(err, atomicfile.SyncAll(string(s)))
	return true, errors.Join(err, remove(request))
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}
