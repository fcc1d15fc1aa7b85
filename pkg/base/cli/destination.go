package cli

import (
	"os"
	"path/filepath"
	"strings"
)

// A Destination is where cp, mv and ln put what they make: the last operand, or what -t
// names. A directory takes everything under its own name.
type Destination struct {
	Path   string
	IsFile bool // -T: never put anything into Path
	InPath bool // what Of found: Path is a directory that takes the sources
}

// Destination declares -t and -T.
func (o *Options) Destination(d *Destination) {
	o.Value(&d.Path, 't', "target-directory", "DIR", "use DIR as the destination directory")
	o.Flag(&d.IsFile, 'T', "no-target-directory", "treat the destination as a file, even if it is a directory")
}

// Of splits operands into sources and destination. isDirectory says whether the last
// operand takes files: for ln -n a symlink does not.
func (d *Destination) Of(operands []string, isDirectory func(path string) bool) (sources []string, err error) {
	switch {
	case len(operands) == 0:
		return nil, Usagef("missing file operand")
	case d.Path != "" && d.IsFile:
		return nil, Usagef("cannot combine -t and -T")
	case d.Path != "":
		if !isDirectory(d.Path) {
			return nil, Usagef("target %s is not a directory", d.Path)
		}
		d.InPath = true
		return operands, nil
	case len(operands) == 1:
		return nil, Usagef("missing destination after %s", operands[0])
	}
	last := len(operands) - 1
	d.Path, sources = operands[last], operands[:last]
	d.InPath = !d.IsFile && isDirectory(d.Path)
	if len(sources) > 1 && !d.InPath {
		return nil, Usagef("cannot put %d files into %s: it is not a directory", len(sources), d.Path)
	}
	return sources, nil
}

// For returns the path that a source becomes.
func (d *Destination) For(source string) string {
	if !d.InPath {
		return d.Path
	}
	name := filepath.Base(source)
	if short := strings.TrimRight(source, "/"); strings.HasSuffix(short, "/.") || short == "." || name == "/" {
		return d.Path // the contents of a directory
	}
	return strings.TrimSuffix(d.Path, "/") + "/" + name
}

// IsDirectory follows symlinks.
func IsDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
