// Package sed is the applet sed.
package sed

import (
	"cmp"
	"io"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/sed"
)

// Exit codes of GNU sed, which scripts look at.
const (
	exitBadScript = 1
	exitBadInput  = 2
	exitTrouble   = 4
)

// Main edits text as a script says.
func Main(c *cli.Call) error {
	var parts []string
	var inPlace, separate, zero, follows bool
	var backup string
	options := sed.Options{End: '\n', Width: 70}
	o := c.Options("[SCRIPT] [FILE...]", "sed 's/old/new/g' notes.txt\nsed -i -e '/^#/d' /etc/hosts\nsed -n '/begin/,/end/p' log")
	o.Func(func(text string) error { parts = append(parts, text); return nil }, 'e', "expression", "SCRIPT", "add to the script; repeatable")
	o.Func(func(name string) error {
		text, err := readScript(c, name)
		parts = append(parts, strings.TrimSuffix(text, "\n"))
		return err
	}, 'f', "file", "FILE", "add the contents of FILE to the script")
	o.Flag(&options.Extended, 'E', "regexp-extended", "patterns are extended regular expressions")
	o.Flag(&options.Extended, 'r', "", "the same as -E")
	o.Flag(&options.Quiet, 'n', "quiet", "print only what the script prints")
	o.Func(func(suffix string) error { inPlace, backup = true, suffix; return nil }, 'i', "in-place", "[SUFFIX]", "edit files in place; with SUFFIX, keep backups")
	o.Flag(&follows, 0, "follow-symlinks", "with -i: edit the target of a symlink instead of replacing the link")
	o.Flag(&options.Quiet, 0, "silent", "the same as -n")
	o.Flag(&separate, 's', "separate", "treat files separately instead of as one stream")
	o.Flag(&zero, 'z', "null-data", "lines end in NUL")
	o.Value(&options.Width, 'l', "line-length", "N", "line wrap length for the l command")
	o.Flag(new(bool), 'u', "unbuffered", "flush after each line (always on)")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if parts == nil {
		if len(files) == 0 {
			return cli.Usagef("missing script; see '%s --help'", c.Name)
		}
		parts, files = files[:1], files[1:]
	}
	if zero {
		options.End = 0
	}
	script, err := sed.Parse(strings.Join(parts, "\n"), options)
	if err != nil {
		return cli.ExitWith(exitBadScript, err)
	}
	machine, err := sed.New(script, host(c))
	if err != nil {
		return cli.ExitWith(exitTrouble, err)
	}
	r := run{call: c, machine: machine, backup: backup, follows: follows}
	code, err := r.files(files, inPlace, separate)
	err = cmp.Or(err, machine.Close())
	switch {
	case err != nil:
		return cli.ExitWith(exitTrouble, err)
	case code == 0 && r.missed:
		return cli.Exit(exitBadInput)
	}
	return cli.Exit(code)
}

func readScript(c *cli.Call, name string) (string, error) {
	if name == "-" {
		text, err := io.ReadAll(c.In)
		return string(text), err
	}
	text, err := os.ReadFile(name)
	return string(text), err
}

type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

func host(c *cli.Call) sed.Host {
	return sed.Host{
		Stdout: c.Out,
		Open: func(name string) (io.ReadCloser, error) {
			if name == "/dev/stdin" {
				return io.NopCloser(c.In), nil
			}
			return os.Open(name)
		},
		Create: func(name string) (io.WriteCloser, error) {
			if name == "/dev/stderr" { // to open it again would truncate a log
				return unclosed{c.Err}, nil
			}
			f, err := os.Create(name)
			if err != nil {
				return nil, cli.Cannot("create", name, err)
			}
			return f, nil
		},
	}
}
