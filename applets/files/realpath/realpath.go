// Package realpath is the applets realpath and readlink.
package realpath

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/realpath"
)

// Main prints absolute paths without symlinks.
func Main(c *cli.Call) error {
	var zero, quiet, strip bool
	var relativeTo, relativeBase string
	must := realpath.ExistDirectory
	o := c.Options("PATH...", "realpath /proc/self/exe\nrealpath --relative-to=/usr /usr/bin")
	mustOptions(o, &must)
	o.Flag(&strip, 's', "strip", "do not follow symlinks")
	o.Flag(&zero, 'z', "zero", "end each line with a NUL, not a newline")
	o.Flag(&quiet, 'q', "quiet", "suppress errors about unresolvable paths")
	o.Value(&relativeTo, 0, "relative-to", "DIR", "print paths relative to DIR")
	o.Value(&relativeBase, 0, "relative-base", "DIR", "print paths below DIR relative to it")
	paths, err := o.ParseSome("path")
	if err != nil {
		return err
	}
	resolve := func(path string) (string, error) {
		if !strip {
			return realpath.Resolve(path, must)
		}
		_, err := os.Stat(path)
		mayBeMissing := must == realpath.ExistNothing || must == realpath.ExistDirectory && os.IsNotExist(err)
		if path == "" || err != nil && !mayBeMissing {
			return "", err
		}
		return filepath.Abs(path)
	}
	base, to := relativeBase, relativeTo
	for _, dir := range []*string{&base, &to} {
		if *dir != "" {
			if *dir, err = resolve(*dir); err != nil {
				return cli.Cannot("resolve", relativeBase+relativeTo, err)
			}
		}
	}
	to = cmp.Or(to, base)
	for _, path := range paths {
		found, err := resolve(path)
		if err != nil {
			fail(c, quiet, "resolve", path, err)
			continue
		}
		if to != "" && within(found, base) && within(to, base) {
			if found, err = filepath.Rel(to, found); err != nil { // never: both are absolute
				return err
			}
		}
		c.Out.WriteString(found + end(zero))
	}
	return nil
}

// Readlink prints the target of symlinks.
func Readlink(c *cli.Call) error {
	var zero, quiet, verbose, noNewline bool
	must := realpath.Must(-1)
	o := c.Options("LINK...", "readlink /usr/bin/ls\nreadlink -f .")
	o.Func(func(string) error { must = realpath.ExistDirectory; return nil }, 'f', "canonicalize", "", "follow every symlink; the last component need not exist")
	mustOptions(o, &must)
	o.Flag(&noNewline, 'n', "no-newline", "print no newline after a single path")
	o.Flag(&zero, 'z', "zero", "end each line with a NUL, not a newline")
	o.Flag(&quiet, 'q', "quiet", "suppress errors (default)")
	o.Flag(&verbose, 'v', "verbose", "report errors")
	paths, err := o.ParseSome("path")
	if err != nil {
		return err
	}
	for _, path := range paths {
		read := os.Readlink
		if must >= 0 {
			read = func(path string) (string, error) { return realpath.Resolve(path, must) }
		}
		target, err := read(path)
		if err != nil {
			fail(c, !verbose || quiet, "read link", path, err)
			continue
		}
		c.Out.WriteString(target)
		if !noNewline || len(paths) > 1 {
			c.Out.WriteString(end(zero))
		}
	}
	return nil
}

func mustOptions(o *cli.Options, must *realpath.Must) {
	o.Func(func(string) error { *must = realpath.ExistAll; return nil }, 'e', "canonicalize-existing", "", "follow every symlink; all of the path must exist")
	o.Func(func(string) error { *must = realpath.ExistNothing; return nil }, 'm', "canonicalize-missing", "", "follow every symlink; no component need exist")
}

func within(path, base string) bool {
	return base == "" || path == base || strings.HasPrefix(path, strings.TrimSuffix(base, "/")+"/")
}

func fail(c *cli.Call, quiet bool, verb, path string, err error) {
	if quiet {
		c.Fail()
		return
	}
	c.Warn(cli.Cannot(verb, path, err))
}

func end(zero bool) string {
	if zero {
		return "\x00"
	}
	return "\n"
}
