package etc

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// importTree applies to the layer what changed in a tree since the last boot. A file that
// did not change there is left alone, so that a later edit in /etc persists.
func (s Store) importTree(tree string) error {
	record := s.path(current, "imported")
	before, err := readRecord(record)
	if err != nil {
		return err
	}
	now := map[string]string{}
	var problems []error
	err = filepath.WalkDir(tree, func(path string, _ fs.DirEntry, err error) error {
		readableOrAbsent := err == nil || errors.Is(err, fs.ErrNotExist)
		if path == tree && readableOrAbsent {
			return nil
		} else if err != nil {
			return err
		}
		name := path[len(tree)+1:]
		now[name], err = fingerprint(path)
		if err == nil && now[name] != before[name] {
			err = s.importEntry(tree, name)
		}
		if err != nil {
			now[name] = before[name] // the next boot tries again
			problems = append(problems, err)
		}
		return nil
	})
	if err != nil || maps.Equal(before, now) {
		return errors.Join(append(problems, err)...)
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(before))) {
		if _, kept := now[name]; kept {
			continue
		}
		path := filepath.Join(s.Upper(), name)
		if there, err := fingerprint(path); err == nil && there == before[name] {
			if err := os.Remove(path); !errors.Is(err, syscall.ENOTEMPTY) {
				problems = append(problems, err)
			}
		}
	}
	err = atomicfile.SyncAll(string(s))
	if err == nil {
		err = writeRecord(record, now)
	}
	return errors.Join(append(problems, err)...)
}

// importEntry copies an entry, and those of its parents that are not directories in the layer.
func (s Store) importEntry(tree, name string) error {
	partial := ""
	for part := range strings.SplitSeq(name, "/") {
		partial = filepath.Join(partial, part)
		to := filepath.Join(s.Upper(), partial)
		if info, err := os.Lstat(to); partial != name && err == nil && info.IsDir() {
			continue
		}
		if err := copyEntry(to, filepath.Join(tree, partial)); err != nil {
			return err
		}
	}
	return nil
}

// fingerprint covers the type, mode, owner and content of an entry.
func fingerprint(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	var content []byte
	switch info.Mode().Type() {
	case 0:
		content, err = os.ReadFile(path)
	case fs.ModeSymlink:
		var target string
		target, err = os.Readlink(path)
		content = []byte(target)
	}
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%o:%d:%d:%x", stat.Mode, stat.Uid, stat.Gid, sha256.Sum256(content)), err
}

// readRecord reads NUL-terminated entries of the form "FINGERPRINT NAME".
func readRecord(path string) (map[string]string, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	record := map[string]string{}
	for entry := range strings.SplitSeq(string(text), "\x00") {
		if sum, name, ok := strings.Cut(entry, " "); ok {
			record[name] = sum
		}
	}
	return record, nil
}

func writeRecord(path string, record map[string]string) error {
	var text []byte
	for name, sum := range record {
		text = fmt.Appendf(text, "%s %s\x00", sum, name)
	}
	return atomicfile.Write(path, text, 0o600)
}
