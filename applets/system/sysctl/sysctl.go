// Package sysctl is the applet sysctl. At boot systemd-sysctl applies the same files.
package sysctl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/dropin"
)

const root = "/proc/sys"

type tool struct {
	call                                  *cli.Call
	valuesOnly, namesOnly, quiet, ignored bool
	pattern                               *regexp.Regexp
}

// Main prints and sets what the kernel can be told while it runs.
func Main(c *cli.Call) error {
	t := tool{call: c}
	var all, write, load, system bool
	var pattern string
	o := c.Options("[NAME[=VALUE]...]", "sysctl net.ipv4.ip_forward\nsysctl -w vm.swappiness=10\nsysctl -a -r forward")
	o.Flag(&all, 'a', "all", "print all readable parameters")
	o.Flag(&t.valuesOnly, 'n', "values", "print only values")
	o.Flag(&t.namesOnly, 'N', "names", "print only names")
	o.Flag(&write, 'w', "write", "treat every operand as an assignment")
	o.Flag(&load, 'p', "load", "load settings from files (default: /etc/sysctl.conf)")
	o.Flag(&system, 0, "system", "load settings from all system configuration files")
	o.Flag(&t.quiet, 'q', "quiet", "do not print what is set")
	o.Flag(&t.ignored, 'e', "ignore", "ignore unknown parameters")
	o.Value(&pattern, 'r', "pattern", "PATTERN", "only names that match")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if pattern != "" {
		if t.pattern, err = regexp.Compile(pattern); err != nil {
			return cli.Usagef("invalid pattern: %w", err)
		}
	}
	switch {
	case system:
		files, err := dropin.Files([]string{"/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d", "/lib/sysctl.d"})
		if err != nil {
			return err
		}
		if _, err := os.Stat("/etc/sysctl.conf"); err == nil {
			files = append(files, "/etc/sysctl.conf")
		}
		return t.load(files, true)
	case load:
		if len(operands) == 0 {
			operands = []string{"/etc/sysctl.conf"}
		}
		return t.load(operands, false)
	case all:
		return t.print(root, true)
	case len(operands) == 0:
		return cli.Usagef("missing parameter: name one, or use -a")
	}
	for _, operand := range operands {
		name, value, isValue := strings.Cut(operand, "=")
		switch {
		case isValue:
			err = t.set(strings.TrimSpace(name), strings.TrimSpace(value))
		case write:
			err = cli.Usagef("cannot set %s without a value: write %s=VALUE", operand, operand)
		default:
			err = t.print(path(operand), false)
		}
		if err != nil {
			c.Warn(err)
		}
	}
	return nil
}

// path turns a name into a file. Whichever of dot and slash comes first separates; the
// other is then part of a name, as in net/ipv4/conf/eth0.5/forwarding.
func path(name string) string {
	if i := strings.IndexAny(name, "./"); i >= 0 && name[i] == '.' {
		name = swap(name)
	}
	return filepath.Join(root, filepath.Join("/", name))
}

// name is the way back from path.
func name(path string) string { return swap(strings.TrimPrefix(path, root+"/")) }

func swap(s string) string { return strings.NewReplacer(".", "/", "/", ".").Replace(s) }

// print shows a file or all that are below a directory. Of those not asked for by name,
// the ones that cannot be read are left out.
func (t *tool) print(start string, all bool) error {
	if _, err := os.Stat(start); err != nil {
		return t.missing("read", start, err)
	}
	return filepath.WalkDir(start, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || t.pattern != nil && !t.pattern.MatchString(name(path)) {
			return nil
		}
		text, err := os.ReadFile(path)
		switch {
		case err != nil && (all || path != start):
			return nil
		case err != nil:
			return cli.Cannot("read", name(path), err)
		case t.namesOnly:
			fmt.Fprintln(t.call.Out, name(path))
			return nil
		}
		for line := range strings.Lines(string(text)) {
			t.show(path, strings.TrimSuffix(line, "\n"))
		}
		if len(text) == 0 {
			t.show(path, "")
		}
		return nil
	})
}

func (t *tool) show(path, value string) {
	if t.valuesOnly {
		fmt.Fprintln(t.call.Out, value)
	} else {
		fmt.Fprintln(t.call.Out, name(path), "=", value)
	}
}

func (t *tool) missing(verb, path string, err error) error {
	if t.ignored && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cli.Cannot(verb, name(path), err)
}

func (t *tool) set(key, value string) error {
	path := path(key)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return t.missing("set", path, err)
	}
	_, err = file.WriteString(value + "\n")
	if err = errors.Join(err, file.Close()); err != nil {
		return cli.Cannot("set", name(path), err)
	}
	if !t.quiet {
		t.show(path, value)
	}
	return nil
}
