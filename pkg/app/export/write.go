package export

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// CheckDir fails unless a directory is empty or does not exist.
func CheckDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot export to %s: %w", dir, errors.Unwrap(err))
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty, and an export replaces no file; name another directory", dir)
	}
	return nil
}

// Write fills a directory that is empty or does not exist. Only the caller can enter it afterwards, because some secrets
// have to stay readable for a container's user. It returns the files that it could not give their Owner.
func (l Layout) Write(dir string) (unowned []string, err error) {
	if err := CheckDir(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir) // so that no link of the project leads a write elsewhere
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }() // each file is closed
	names := slices.Sorted(maps.Keys(l.Files))
	for _, name := range names {
		if err := create(root, filepath.FromSlash(name), l.Files[name]); err != nil {
			return nil, fmt.Errorf("cannot write the export, so %s is incomplete: %w", dir, err)
		}
	}
	for _, name := range slices.Backward(names) { // a directory comes after its files, because its mode may lock the caller out
		f, local := l.Files[name], filepath.FromSlash(name)
		if f.Mode.Type() != fs.ModeSymlink {
			if err := root.Chmod(local, f.Mode.Perm()); err != nil {
				return nil, err
			}
		}
		if f.Owner != nil && root.Lchown(local, f.Owner.UID, f.Owner.GID) != nil {
			unowned = append(unowned, name)
		}
	}
	return unowned, nil
}

func create(root *os.Root, name string, f File) error {
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	switch f.Mode.Type() {
	case fs.ModeDir:
		return root.MkdirAll(name, 0o755)
	case fs.ModeSymlink:
		return root.Symlink(filepath.FromSlash(string(f.Data)), name)
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, private)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Data)
	return errors.Join(err, file.Close())
}
