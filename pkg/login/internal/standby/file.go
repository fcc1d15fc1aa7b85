package standby

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A file is one that has been read whole.
type file struct {
	*bytes.Reader
	info fs.FileInfo
}

func (f file) Stat() (fs.FileInfo, error) { return f.info, nil }
func (f file) Close() error               { return nil }

// An entry is the path of a directory entry. It stays listed when it cannot be looked at, so
// that the caller learns of the failure.
type entry string

func (e entry) Name() string               { return filepath.Base(string(e)) }
func (e entry) IsDir() bool                { return e.Type().IsDir() }
func (e entry) Info() (fs.FileInfo, error) { return os.Lstat(string(e)) }

func (e entry) Type() fs.FileMode {
	info, err := e.Info()
	if err != nil {
		return fs.ModeIrregular
	}
	return info.Mode().Type()
}

func sortedNames(dir *os.File) ([]byte, error) {
	names, err := dir.Readdirnames(0)
	slices.Sort(names)
	return []byte(strings.Join(names, separator)), err
}
