// Package hook finds and runs the operator's programs around the reboot of an update. It does
// not decide when they run or what their failure means: package agent does.
package hook

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Kind is the name of a directory of hooks.
type Kind string

// The kinds.
const (
	PreReboot  Kind = "pre-reboot.d"
	PostReboot Kind = "post-reboot.d"
)

// List returns the paths of the hooks below root, sorted by name. One in /etc replaces its
// namesake in the image, and an empty one takes it away. Hidden files and editors' backups do
// not count. Any other file that cannot be executed is an error, so that no hook is passed over
// in silence.
func List(root string, kind Kind) ([]string, error) {
	byName := map[string]string{}
	for _, base := range []string{"usr/lib/corebox", "etc/corebox"} {
		dir := filepath.Join(root, base, string(kind))
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("cannot list the hooks: %w", err)
		}
		for _, entry := range entries {
			name := entry.Name()
			if !strings.HasPrefix(name, ".") && !strings.HasSuffix(name, "~") {
				byName[name] = filepath.Join(dir, name)
			}
		}
	}
	var paths []string
	for _, path := range lists.InKeyOrder(byName) {
		runs, err := inspect(path)
		if err != nil {
			return nil, fmt.Errorf("cannot run the hook %s: %w", path, err)
		}
		if runs {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// inspect says whether there is anything to run, or why it would not start.
func inspect(path string) (runs bool, err error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return false, errors.Unwrap(err)
	case info.IsDir():
		return false, errors.New("it is a directory")
	case info.Size() == 0: // also a link to /dev/null
		return false, nil
	case info.Mode()&0o100 == 0:
		return false, errors.New("it is not executable; give it mode 0755")
	}
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	head, err := io.ReadAll(io.LimitReader(f, 256))
	if err != nil {
		return false, err
	}
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case bytes.HasPrefix(head, []byte("\x7fELF")):
	case !bytes.HasPrefix(head, []byte("#!")):
		return false, errors.New("a script has to begin with a line such as #!/bin/sh, in UTF-8 without a byte order mark")
	case bytes.ContainsRune(firstLine, '\r'):
		return false, errors.New("its lines end in carriage returns; save it with Unix line endings")
	}
	return true, nil
}
