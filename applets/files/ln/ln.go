// Package ln is the applet ln.
package ln

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/corebox-os/corebox/applets/internal/replace"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/realpath"
)

type linker struct {
	call                        *cli.Call
	symbolic, relative, verbose bool
	replace, ask                bool
}

// Main makes hard links and symlinks.
func Main(c *cli.Call) error {
	l := linker{call: c}
	var noDereference, logical bool
	var dest cli.Destination
	o := c.Options("TARGET... [LINK | DIR]", "ln -s /var/lib/data data\nln -sfn releases/2 current")
	o.Flag(&l.symbolic, 's', "symbolic", "create symlinks")
	o.Func(func(string) error { l.replace, l.ask = true, false; return nil }, 'f', "force", "", "replace existing files")
	o.Func(func(string) error { l.replace, l.ask = true, true; return nil }, 'i', "interactive", "", "prompt before replacing")
	o.Flag(&noDereference, 'n', "no-dereference", "treat a symlink to a directory as a file")
	o.Flag(&l.relative, 'r', "relative", "make the symlink relative to its location")
	o.Flag(&logical, 'L', "logical", "link to the target of a symlink")
	o.Func(func(string) error { logical = false; return nil }, 'P', "physical", "", "link to the symlink itself (default)")
	o.Flag(&l.verbose, 'v', "verbose", "print each link made")
	o.Destination(&dest)
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) == 1 && dest.Path == "" {
		operands = append(operands, ".")
	}
	targets, err := dest.Of(operands, func(path string) bool {
		info, err := os.Lstat(path)
		return cli.IsDirectory(path) && !(noDereference && err == nil && info.Mode()&fs.ModeSymlink != 0)
	})
	if err != nil {
		return err
	}
	if l.relative && !l.symbolic {
		return cli.Usagef("-r needs -s: hard links cannot be relative")
	}
	made := replace.Made{}
	for _, target := range targets {
		path := dest.For(target)
		if err := made.Check(target, path); err != nil && !l.symbolic {
			c.Warn(err)
			continue
		}
		if logical && !l.symbolic {
			if target, err = realpath.Resolve(target, realpath.ExistAll); err != nil {
				c.Warn(cli.Cannot("find", target, err))
				continue
			}
		}
		if err := l.link(target, path); err != nil {
			c.Warn(err)
			continue
		}
		made[path] = true
	}
	return nil
}

func (l linker) link(target, path string) error {
	link := os.Link
	if l.symbolic {
		link = os.Symlink
	}
	if l.relative {
		dir, err1 := realpath.Resolve(filepath.Dir(path), realpath.ExistNothing)
		to, err2 := realpath.Resolve(target, realpath.ExistNothing)
		way, err3 := filepath.Rel(dir, to)
		if err := errors.Join(err1, err2, err3); err != nil {
			return cli.Cannot("resolve", target, err)
		}
		target = way
	}
	err := link(target, path)
	if errors.Is(err, fs.ErrExist) && l.replace {
		if l.ask && !l.call.Ask("replace %s", path) {
			l.call.Fail()
			return nil
		}
		err = l.instead(link, target, path)
	}
	if err != nil {
		return cli.Cannot("create link", path, err)
	}
	if l.verbose {
		arrow := "=>"
		if l.symbolic {
			arrow = "->"
		}
		fmt.Fprintf(l.call.Out, "%s %s %s\n", path, arrow, target)
	}
	return nil
}

// instead puts the new link where another file is in one step: at no time is there none.
func (l linker) instead(link func(old, new string) error, target, path string) error {
	old, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if old.IsDir() {
		return fs.ErrExist
	}
	if info, err := os.Lstat(target); !l.symbolic && err == nil && os.SameFile(info, old) {
		if filepath.Clean(target) == filepath.Clean(path) {
			return errors.New("it is the same file")
		}
		return nil
	}
	leadsTo := target
	if l.symbolic && !filepath.IsAbs(target) {
		leadsTo = filepath.Dir(path) + "/" + target
	}
	if realpath.SameEntry(leadsTo, path) { // the link would take the place of its own target
		return errors.New("it is the same file")
	}
	for try := 0; ; try++ {
		beside := filepath.Join(filepath.Dir(path), ".ln"+strconv.Itoa(os.Getpid())+"-"+strconv.Itoa(try))
		if err := link(target, beside); errors.Is(err, fs.ErrExist) {
			continue
		} else if err != nil {
			return err
		}
		if err := os.Rename(beside, path); err != nil {
			os.Remove(beside)
			return err
		}
		return nil
	}
}
