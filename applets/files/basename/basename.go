// Package basename is the applets basename and dirname: a path as text, cut in two. No
// file is looked at.
package basename

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints what follows the last slash.
func Main(c *cli.Call) error {
	var all, zero bool
	var suffix string
	o := c.Options("PATH [SUFFIX] | -a PATH...", "basename /etc/os-release\nbasename -s .log -a /var/log/*.log")
	o.Flag(&all, 'a', "multiple", "treat every operand as a path")
	o.Value(&suffix, 's', "suffix", "SUFFIX", "remove SUFFIX from the end; implies -a")
	o.Flag(&zero, 'z', "zero", "end each line with a NUL, not a newline")
	paths, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(paths) == 0:
		return cli.Usagef("missing path; see 'basename --help'")
	case all || suffix != "":
	case len(paths) > 2:
		return cli.Usagef("extra operand %s: use -a to treat every operand as a path", paths[2])
	case len(paths) == 2:
		paths, suffix = paths[:1], paths[1]
	}
	for _, path := range paths {
		name := last(path)
		if short := strings.TrimSuffix(name, suffix); short != "" {
			name = short
		}
		c.Out.WriteString(name + end(zero))
	}
	return nil
}

// Dirname prints what comes before it.
func Dirname(c *cli.Call) error {
	var zero bool
	o := c.Options("PATH...", `cd "$(dirname "$0")"`)
	o.Flag(&zero, 'z', "zero", "end each line with a NUL, not a newline")
	paths, err := o.ParseSome("path")
	if err != nil {
		return err
	}
	for _, path := range paths {
		c.Out.WriteString(before(path) + end(zero))
	}
	return nil
}

func last(path string) string {
	short := strings.TrimRight(path, "/")
	if short == "" && path != "" {
		return "/"
	}
	return short[strings.LastIndexByte(short, '/')+1:]
}

func before(path string) string {
	short := strings.TrimRight(path, "/")
	slash := strings.LastIndexByte(short, '/')
	switch dir := strings.TrimRight(short[:slash+1], "/"); {
	case dir != "":
		return dir
	case strings.HasPrefix(path, "/"):
		return "/"
	}
	return "."
}

func end(zero bool) string {
	if zero {
		return "\x00"
	}
	return "\n"
}
