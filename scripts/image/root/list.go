package root

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// byteOrderMark is what some editors put before a text.
const byteOrderMark = "\ufeff"

// A Section of a list is an unindented name and the indented lines below it.
type Section struct {
	Name  string
	Lines []string
}

// ReadList reads a list such as rootfs/files. # begins a comment.
func ReadList(name string) ([]Section, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var list []Section
	for line := range strings.Lines(strings.TrimPrefix(string(text), byteOrderMark)) {
		line, _, _ = strings.Cut(line, "#")
		entry := strings.TrimSpace(line)
		switch {
		case entry == "":
		case line[0] != ' ' && line[0] != '\t':
			list = append(list, Section{Name: entry})
		case len(list) == 0:
			return nil, fmt.Errorf("cannot read %s: %q is outside a section", name, entry)
		default:
			last := &list[len(list)-1]
			last.Lines = append(last.Lines, entry)
		}
	}
	return list, nil
}

// Take adds to the tree the files that patterns name in an unpacked package. A pattern
// that matches nothing is an error: the package has changed.
func (t *Tree) Take(dir string, patterns []string) error {
	for _, pattern := range patterns {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return fmt.Errorf("cannot find %s in %s", pattern, filepath.Base(dir))
		}
		for _, file := range found {
			path, err := filepath.Rel(dir, file)
			if err != nil {
				return err
			}
			if err := t.copy(path, file); err != nil {
				return err
			}
			if f := t.files[path]; f.Link != "" {
				f.optional = true
				t.files[path] = f
			}
		}
	}
	return nil
}
