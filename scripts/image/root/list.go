package root

import (
	"fmt"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// byteOrderMark is what some editors put before a text.
const byteOrderMark = "\ufeff"

// A Section of a list is an unindented name and the indented lines below it.
type Section struct {
	Name  string
	Lines []string
}

// ReadListFor reads a list such as rootfs/files for an architecture; see ReadLines. A section
// whose name is for another architecture is left out with its lines.
func ReadListFor(name string, a arch.Arch) ([]Section, error) {
	lines, err := readLines(name, a)
	if err != nil {
		return nil, err
	}
	var list []Section
	skipping := false
	for _, line := range lines {
		if !line.indented {
			skipping = !line.applies
		}
		switch {
		case skipping || !line.applies:
		case !line.indented:
			list = append(list, Section{Name: line.text})
		case len(list) == 0:
			return nil, fmt.Errorf("cannot read %s: %q is outside a section", name, line.text)
		default:
			last := &list[len(list)-1]
			last.Lines = append(last.Lines, line.text)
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
			if err := t.Copy(path, file); err != nil {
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
