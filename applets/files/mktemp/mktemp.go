// Package mktemp is the applet mktemp.
package mktemp

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main makes a file, or a directory, with a name that nothing else has, and prints it.
func Main(c *cli.Call) error {
	var directory, dryRun, quiet, inTemp bool
	var suffix string
	dir, dirGiven := os.TempDir(), false
	setDir := func(name string) error {
		dirGiven = true
		dir = cmp.Or(name, dir)
		return nil
	}
	o := c.Options("[TEMPLATE]", "dir=$(mktemp -d)\nmktemp -p /var/tmp backup.XXXXXX")
	o.Flag(&directory, 'd', "directory", "make a directory")
	o.Flag(&dryRun, 'u', "dry-run", "only print a name without creating it (unsafe)")
	o.Flag(&quiet, 'q', "quiet", "suppress errors")
	o.Value(&suffix, 0, "suffix", "SUFFIX", "append SUFFIX to the name")
	o.Func(setDir, 'p', "", "DIR", "create it in DIR")
	o.Func(setDir, 0, "tmpdir", "[DIR]", "create it in DIR, or in $TMPDIR or /tmp")
	o.Flag(&inTemp, 't', "", "create it in $TMPDIR or /tmp")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	template := "tmp.XXXXXXXXXX"
	switch len(operands) {
	case 0:
		dirGiven = true
	case 1:
		template = operands[0]
	default:
		return cli.Usagef("extra operand %s: expected one template", operands[1])
	}
	if suffix == "" {
		end := strings.LastIndexByte(template, 'X') + 1
		template, suffix = template[:end], template[end:]
	}
	stem := strings.TrimRight(template, "X")
	if len(template)-len(stem) < 3 {
		return fmt.Errorf("cannot use template %s: it needs at least XXX at its end", template+suffix)
	}
	if inTemp && os.Getenv("TMPDIR") != "" {
		dir = os.Getenv("TMPDIR") // it overrides -p here
	}
	if inTemp && strings.Contains(template, "/") {
		return fmt.Errorf("cannot use template %s with -t: it contains a slash", template)
	}
	if dirGiven || inTemp {
		if filepath.IsAbs(stem) {
			return fmt.Errorf("cannot use template %s in another directory: it is an absolute path", template)
		}
		stem = strings.TrimSuffix(dir, "/") + "/" + stem
	}
	path, err := create(stem, len(template)-len(strings.TrimRight(template, "X")), suffix, directory, dryRun)
	if err != nil {
		if quiet {
			return cli.Exit(cli.ExitFailure)
		}
		return cli.Cannot("create", path, err)
	}
	fmt.Fprintln(c.Out, path)
	return nil
}

func create(stem string, random int, suffix string, directory, dryRun bool) (path string, err error) {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	for range 1000 {
		var name strings.Builder
		for range random {
			name.WriteByte(letters[rand.IntN(len(letters))])
		}
		path = stem + name.String() + suffix
		switch {
		case dryRun:
			if _, err = os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
				return path, nil
			}
			err = fs.ErrExist
		case directory:
			err = os.Mkdir(path, 0o700)
		default:
			var f *os.File
			if f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
				err = f.Close()
			}
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return path, err
}
