// Package rm is the applet rm.
package rm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type asking int

const (
	asksProtected asking = iota // before what is write-protected, when a person is there
	asksNever                   // -f
	asksOnce                    // -I
	asksAlways                  // -i
)

type remover struct {
	call              *cli.Call
	recursive, dirs   bool
	verbose, terminal bool
	asking            asking
	unread            error // why the directory that is left next could not be read
}

// Main removes files.
func Main(c *cli.Call) error {
	r := remover{call: c}
	var oneDevice, noPreserveRoot bool
	o := c.Options("FILE...", "rm old.log\nrm -r build\nrm -- -strange-name")
	set := func(a asking) func(string) error {
		return func(string) error { r.asking = a; return nil }
	}
	o.Func(set(asksNever), 'f', "force", "", "never prompt; ignore missing files")
	o.Func(set(asksAlways), 'i', "", "", "prompt before every removal")
	o.Func(set(asksOnce), 'I', "", "", "prompt once before removing recursively, or more than three files")
	o.Flag(&r.recursive, 'r', "recursive", "remove directories recursively")
	o.Flag(&r.recursive, 'R', "", "like -r")
	o.Flag(&r.dirs, 'd', "dir", "remove empty directories")
	o.Flag(&r.verbose, 'v', "verbose", "print the name of each file removed")
	o.Flag(&oneDevice, 0, "one-file-system", "skip directories on other file systems")
	o.Func(func(string) error { return nil }, 0, "preserve-root", "", "refuse to remove / (default)")
	o.Flag(&noPreserveRoot, 0, "no-preserve-root", "do not refuse to remove /")
	paths, err := o.Parse()
	if err != nil {
		return err
	}
	if len(paths) == 0 && r.asking != asksNever {
		return cli.Usagef("missing file; see 'rm --help'")
	}
	if r.asking == asksOnce && (r.recursive || len(paths) > 3) {
		if !c.Ask("remove %d files%s", len(paths), map[bool]string{true: " recursively"}[r.recursive]) {
			return nil
		}
	}
	_, err = unix.IoctlGetTermios(0, unix.TCGETS)
	r.terminal = err == nil
	w := tree.Walk{OneDevice: oneDevice, Visit: r.visit, Leave: r.leave, Failed: r.failed}
	for _, path := range paths {
		if err := refuse(path, noPreserveRoot); err != nil {
			c.Warn(err)
			continue
		}
		if err := w.From(path); err != nil {
			return err
		}
	}
	return nil
}

// refuse keeps people from the three removals that nobody means.
func refuse(path string, rootToo bool) error {
	short := strings.TrimRight(path, "/")
	if name := short[strings.LastIndexByte(short, '/')+1:]; name == "." || name == ".." {
		return fmt.Errorf("refusing to remove %s: it is '.' or '..'", path)
	}
	if info, err := os.Lstat(short); err == nil && short != path && info.Mode()&os.ModeSymlink != 0 {
		return fmt.Errorf("cannot remove %s: it is a symlink to a directory; omit the slash to remove the link", path)
	}
	info, err := os.Lstat(path)
	root, err2 := os.Lstat("/")
	if !rootToo && err == nil && err2 == nil && os.SameFile(info, root) {
		return fmt.Errorf("refusing to remove %s: it is the root directory", path)
	}
	return nil
}

func (r *remover) visit(f *tree.File) error {
	r.unread = nil
	if f.Kind() != unix.S_IFDIR {
		if !r.mayRemove(f) {
			return fs.SkipDir
		}
		return nil
	}
	if !r.recursive {
		if !r.dirs {
			r.call.Warn(fmt.Errorf("cannot remove %s: it is a directory; use -r", f.Path))
			return fs.SkipDir
		}
		if r.mayRemove(f) {
			r.remove(f)
		}
		return fs.SkipDir
	}
	if r.asking == asksAlways && !r.call.Ask("descend into directory %s", f.Path) {
		return fs.SkipDir
	}
	return nil
}

func (r *remover) leave(f *tree.File) error {
	if f.Kind() != unix.S_IFDIR || r.mayRemove(f) {
		r.remove(f)
	}
	return nil
}

func (r *remover) mayRemove(f *tree.File) bool {
	protected := ""
	if r.asking == asksProtected && r.terminal && f.Kind() != unix.S_IFLNK && unix.Faccessat(f.Dir, f.Name, unix.W_OK, unix.AT_EACCESS) != nil {
		protected = "write-protected "
	}
	if r.asking != asksAlways && protected == "" {
		return true
	}
	return r.call.Ask("remove %s%s %s", protected, tree.KindName(f.Kind()), f.Path)
}

func (r *remover) remove(f *tree.File) {
	flags := 0
	if f.Kind() == unix.S_IFDIR {
		flags = unix.AT_REMOVEDIR
	}
	err := unix.Unlinkat(f.Dir, f.Name, flags)
	switch {
	case err == nil:
		if r.verbose {
			fmt.Fprintf(r.call.Out, "removed %s\n", f.Path)
		}
	case errors.Is(err, unix.ENOENT) && r.asking == asksNever:
	case r.unread != nil:
		r.call.Warn(r.unread)
	default:
		r.call.Warn(cli.Cannot("remove", f.Path, err))
	}
	r.unread = nil
}

// failed waits with a directory that cannot be read: if it is empty, it can be removed.
func (r *remover) failed(f *tree.File, err error) {
	switch {
	case f.Depth > 0 || f.Kind() == unix.S_IFDIR:
		r.unread = err
	case r.asking == asksNever && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR)):
	default:
		r.call.Warn(cli.Cannot("remove", f.Path, errors.Unwrap(err)))
	}
}
