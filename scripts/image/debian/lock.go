// Package debian gets packages of Debian trixie for the image: the versions that a lock
// file pins, from the archive that apt of this machine is configured with. It installs
// nothing and needs no root.
package debian

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// A Package is one line of a lock file: name, version, SHA-256 of the .deb, and for a
// kernel the package that names the current one.
type Package struct {
	Name, Version, SHA256 string
	Via                   string // "linux-image-amd64", which depends on the one with the version in its name
}

// Asked is the name that lists use for the package.
func (p Package) Asked() string { return cmp.Or(p.Via, p.Name) }

func (p Package) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s %s", p.Name, p.Version, p.SHA256, p.Via))
}

// ReadLock reads a lock file. Lines that begin with # are comments.
func ReadLock(name string) ([]Package, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var lock []Package
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) < 3 || len(fields) > 4 || len(fields[2]) != 64 {
			return nil, fmt.Errorf("cannot read %s, line %d: expected NAME VERSION SHA256", name, i+1)
		}
		p := Package{Name: fields[0], Version: fields[1], SHA256: fields[2]}
		if len(fields) == 4 {
			p.Via = fields[3]
		}
		lock = append(lock, p)
	}
	return lock, nil
}

// WriteLock writes packages in the order of their names, below a comment.
func WriteLock(name, comment string, lock []Package) error {
	lock = slices.SortedFunc(slices.Values(lock), func(a, b Package) int { return strings.Compare(a.Asked(), b.Asked()) })
	text := new(strings.Builder)
	for line := range strings.Lines(comment) {
		text.WriteString("# " + line)
	}
	text.WriteString("\n")
	for _, p := range lock {
		fmt.Fprintln(text, p)
	}
	return os.WriteFile(name, []byte(text.String()), 0o666)
}
