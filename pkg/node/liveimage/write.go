package liveimage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// WriteDirectory writes the files for a static HTTP server. A config, if there is one, is written
// beside them, and needs b.URL. Without one, a directory that has a config is refused.
func (f *Files) WriteDirectory(dir string, b Boot, config []byte) error {
	files := map[string]io.Reader{}
	if config != nil {
		directory, err := live.ParseDirectory(b.URL)
		if err != nil {
			return fmt.Errorf("cannot tell where the config will be served: %w", err)
		}
		b.ConfigURL = directory.Resolve(live.Config).String()
		files[live.Config] = inMemory(config)
	}
	if err := checkLeftConfig(dir, b); err != nil {
		return err
	}
	for _, name := range Names() {
		r, err := f.Open(name, b)
		if err != nil {
			return err
		}
		files[name] = r
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, r := range files {
		if err := replace(filepath.Join(dir, name), 0o644, r); err != nil {
			return err
		}
	}
	return nil
}

// checkLeftConfig refuses a config in dir that the boot does not use, because the server would go on
// serving its secrets. It may be the operator's own file, and so is not removed.
func checkLeftConfig(dir string, b Boot) error {
	directory, err := live.ParseDirectory(b.URL)
	if err == nil && b.ConfigURL == directory.Resolve(live.Config).String() {
		return nil
	}
	path := filepath.Join(dir, live.Config)
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("cannot write %s: this boot does not use %s, which may hold secrets and would still be served; delete or move it first", dir, path)
	}
	return nil
}

// replace writes a file beside its place and renames it, so that it may also be the source.
func replace(path string, mode os.FileMode, r io.Reader) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, errors.Unwrap(err)) // without the temporary name
	}
	defer func() { _ = os.Remove(f.Name()) }()
	defer func() { _ = f.Close() }()
	_, err = io.Copy(f, r)
	if err == nil {
		err = f.Chmod(mode)
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return nil
}
