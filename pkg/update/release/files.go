package release

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Both files are used only under the lock, so a crash leaves at most one stray file.
const (
	lockFile     = ".lock"
	incomingFile = ".incoming"
)

// lock waits until no other process is changing the repository. For a destination that holds only
// among the users of one key directory, whose files they change too; commit sees to the others.
func (r *Repository) lock() (unlock func(), err error) {
	name, flags := filepath.Join(r.Dir, lockFile), os.O_CREATE|os.O_RDWR
	if r.remote != nil && r.checkKeyDirs() == nil && exists(r.Keys.Dirs[0]) {
		name, flags = r.Keys.Dirs[0], os.O_RDONLY
	}
	f, err := os.OpenFile(name, flags, 0o660)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the repository: %w", err)
	}
	err = lockExclusively(f)
	isUnlockable := err == syscall.EBADF && flags == os.O_RDONLY // NFS locks only what is open for writing
	if err != nil && !isUnlockable {
		_ = f.Close()
		return nil, fmt.Errorf("cannot lock the repository: %w", err)
	}
	if err := r.pull(); err != nil {
		_ = f.Close()
		return nil, err
	}
	return func() { _ = f.Close() }, nil
}

func (r *Repository) write(name string, data []byte) error {
	return r.copy(name, bytes.NewReader(data))
}

// copy puts a file into the repository, whole or not at all, and syncs it. In a destination the name
// must have the content's hash: other files go through commit.
func (r *Repository) copy(name string, content io.Reader) error {
	if r.beforeWrite != nil {
		if err := r.beforeWrite(name); err != nil {
			return err
		}
	}
	if err := r.store(name, content); err != nil || r.remote == nil {
		return err
	}
	return r.upload(name)
}

// store is copy for the directory alone.
func (r *Repository) store(name string, content io.Reader) error {
	path, incoming := filepath.Join(r.Dir, name), filepath.Join(r.Dir, incomingFile)
	if err := makeDir(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	_ = os.Remove(incoming) // if that fails, so does O_EXCL
	f, err := os.OpenFile(incoming, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	_, err = io.Copy(f, content)
	return commitFile(f, path, err)
}

// holds reports whether the repository has a file of that name.
func (r *Repository) holds(name string) bool {
	if r.remote != nil {
		_, found := r.remote.listed[name]
		return found
	}
	_, err := os.Lstat(filepath.Join(r.Dir, name))
	return err == nil
}

// has reports whether the repository holds a file whole. A destination shows only whole files, and
// their names have their hash.
func (r *Repository) has(name string, size int64, sha256 string) bool {
	if r.remote != nil {
		info, found := r.remote.listed[name]
		return found && info.Size == size
	}
	f, err := os.Open(filepath.Join(r.Dir, name))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	_, err = io.Copy(io.Discard, checkHash(f, sha256))
	return err == nil
}

// commitFile closes a temporary file and renames it to path, or removes it if writing failed.
func commitFile(f *os.File, path string, writeErr error) error {
	err := writeErr
	if err == nil {
		err = f.Chmod(0o644)
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// makeDir is os.MkdirAll that syncs what it creates.
func makeDir(dir string, mode os.FileMode) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(dir), 0o777); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("cannot create a directory: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// Inside says whether path is dir or below it, following symlinks. Neither need exist.
func Inside(dir, path string) bool {
	relative, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(relative)
}

func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return resolved
	}
	return filepath.Join(resolve(filepath.Dir(path)), filepath.Base(path))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
