// Package atomicfile replaces files so that a power cut at any instruction leaves either
// the old content or the new: written beside, synced, renamed, directory synced. Every
// file on STATE that matters goes through it. (google/renameio leaves out the last step.)
package atomicfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
)

// Write replaces the file at path with data and mode, keeping the owner of a file that is
// already there. When it returns nil, the new content is on the disk.
func Write(path string, data []byte, mode os.FileMode) error {
	return Stream(path, mode, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Stream is like Write, for content that fill writes piece by piece. If fill fails, the file stays as it was.
func Stream(path string, mode os.FileMode, fill func(io.Writer) error) (err error) {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	defer func() {
		f.Close()
		if err != nil {
			os.Remove(f.Name())
			err = fmt.Errorf("cannot write %s: %w", path, err)
		}
	}()
	if err := fill(f); err != nil {
		return err
	}
	if err := f.Chmod(mode); err != nil {
		return err
	}
	if err := keepOwner(f, path); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if runtime.GOOS == "windows" {
		_ = f.Close() // it renames no open file
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(dir)
}

// SyncDir makes renames and removals in a directory last.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // it cannot sync a directory
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// Update is Write, but leaves a file alone that has the data already. A missing file counts as empty.
func Update(path string, data []byte, mode os.FileMode) error {
	if old, _ := os.ReadFile(path); bytes.Equal(old, data) { // Write reports a file that is in the way
		return nil
	}
	return Write(path, data, mode)
}
