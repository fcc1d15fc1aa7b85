// Package chmod is the applet chmod.
package chmod

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type changer struct {
	call                              *cli.Call
	change                            filemode.Change
	umask                             uint32
	recursive, verbose, changes, mute bool
	surprise                          bool // say what the umask kept from being changed
}

// Main changes the permissions of files.
func Main(c *cli.Call) error {
	m := changer{call: c, umask: filemode.Umask()}
	var reference string
	o := c.Options("MODE FILE...", "chmod 644 notes.txt\nchmod +x run.sh\nchmod -R u+rwX,go-w src")
	o.Flag(&m.recursive, 'R', "recursive", "change directories recursively")
	o.Flag(&m.changes, 'c', "changes", "print the files whose mode changes")
	o.Flag(&m.verbose, 'v', "verbose", "print every file")
	o.Flag(&m.mute, 'f', "silent", "suppress errors")
	o.Value(&reference, 0, "reference", "FILE", "use the mode of FILE instead of MODE")
	mode := dashedMode(c)
	files, err := o.Parse()
	if err != nil {
		return err
	}
	switch {
	case reference != "":
		var stat unix.Stat_t
		if err := unix.Stat(reference, &stat); err != nil {
			return cli.Cannot("find", reference, err)
		}
		m.change, err = filemode.Parse(fmt.Sprintf("0%05o", stat.Mode&filemode.Permissions))
	case mode != "":
		m.surprise = true
		m.change, err = filemode.Parse(mode)
	case len(files) > 0:
		m.change, err = filemode.Parse(files[0])
		files = files[1:]
	}
	if err != nil {
		return cli.Usagef("cannot change modes: %w", err)
	}
	if len(files) == 0 {
		return cli.Usagef("missing mode or file; see 'chmod --help'")
	}
	w := tree.Walk{Links: tree.Operands, Visit: m.visit, Failed: func(_ *tree.File, err error) { m.warn(err) }}
	for _, name := range files {
		if err := w.From(name); err != nil {
			return err
		}
	}
	return nil
}

// dashedMode takes the first argument such as -w or -x,g+w out of the call: it is a mode,
// not an option.
func dashedMode(c *cli.Call) string {
	for i, arg := range c.Args {
		if arg == "--" {
			break
		}
		if len(arg) > 1 && arg[0] == '-' && strings.IndexByte("rwxXstugoa01234567", arg[1]) >= 0 {
			c.Args = append(append([]string{}, c.Args[:i]...), c.Args[i+1:]...)
			return arg
		}
	}
	return ""
}

func (m changer) visit(f *tree.File) error {
	stat, err := f.Stat()
	switch {
	case err != nil:
		m.warn(cli.Cannot("access", f.Path, err))
		return nil
	case f.Kind() == unix.S_IFLNK && f.Depth == 0:
		m.warn(fmt.Errorf("cannot change the mode of %s: it is a dangling symlink", f.Path))
		return nil
	case f.Kind() == unix.S_IFLNK:
		return nil // its mode means nothing, and its target may be anywhere
	}
	before := stat.Mode & filemode.Permissions
	after := m.change.Apply(stat.Mode, m.umask)
	if err := unix.Fchmodat(f.Dir, f.Name, after, 0); err != nil {
		m.warn(cli.Cannot("change the mode of", f.Path, err))
	} else if m.verbose || m.changes && before != after {
		fmt.Fprintf(m.call.Out, "%s: %04o (%s) -> %04o (%s)\n", f.Path, before, filemode.String(before)[1:], after, filemode.String(after)[1:])
	}
	if meant := m.change.Apply(stat.Mode, 0); m.surprise && meant != after {
		m.warn(fmt.Errorf("the mode of %s is now %s, not %s, because of the umask; name the users to change, as in a-w",
			f.Path, filemode.String(after)[1:], filemode.String(meant)[1:]))
	}
	if !m.recursive {
		return fs.SkipDir
	}
	return nil
}

func (m changer) warn(err error) {
	if m.mute && !errors.Is(err, unix.ENOENT) {
		m.call.Fail()
		return
	}
	m.call.Warn(err)
}
