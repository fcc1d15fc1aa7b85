// Package mv is the applet mv.
package mv

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/internal/replace"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/realpath"
	"github.com/corebox-os/corebox/pkg/tools/filecopy"
)

type mover struct {
	call            *cli.Call
	existing        byte // the last of -f, -i and -n; 0 asks before what is write-protected
	update, verbose bool
	terminal        bool
	backup          replace.Backup
	made            replace.Made
}

// Main moves and renames files.
func Main(c *cli.Call) error {
	m := mover{call: c, made: replace.Made{}}
	var dest cli.Destination
	o := c.Options("FILE... DESTINATION", "mv draft.txt final.txt\nmv -n *.log /var/log/old/")
	last := func(letter byte) func(string) error {
		return func(string) error { m.existing = letter; return nil }
	}
	o.Func(last('f'), 'f', "force", "", "do not prompt before overwriting")
	o.Func(last('i'), 'i', "interactive", "", "prompt before overwriting")
	o.Func(last('n'), 'n', "no-clobber", "", "do not overwrite existing files")
	o.Flag(&m.update, 'u', "update", "move only if the source is newer or the destination is missing")
	o.Flag(&m.verbose, 'v', "verbose", "print each file moved")
	m.backup.Declare(o)
	o.Destination(&dest)
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	files, err := dest.Of(operands, cli.IsDirectory)
	if err != nil {
		return err
	}
	_, err = unix.IoctlGetTermios(0, unix.TCGETS)
	m.terminal = err == nil
	for _, from := range files {
		if err := m.move(from, dest.For(from)); err != nil {
			c.Warn(err)
		}
	}
	return nil
}

func (m mover) move(from, to string) error {
	source, err := os.Lstat(from)
	if err != nil {
		return cli.Cannot("find", from, err)
	}
	if target, err := os.Lstat(to); err == nil {
		switch {
		case os.SameFile(source, target), source.Mode()&os.ModeSymlink != 0 && realpath.SameEntry(from, to):
			return fmt.Errorf("cannot move %s to %s: they are the same file", from, to)
		case target.IsDir() && !source.IsDir():
			return fmt.Errorf("cannot overwrite directory %s with non-directory %s", to, from)
		case !target.IsDir() && source.IsDir():
			return fmt.Errorf("cannot overwrite non-directory %s with directory %s", to, from)
		case m.existing == 'n', m.update && !source.ModTime().After(target.ModTime()):
			return nil
		case m.made[to] && !m.backup.IsNumbered():
			return m.made.Check(from, to)
		case !m.mayReplace(to, target):
			return nil
		}
	}
	err = m.backup.Around(from, to, func() error { return m.rename(from, to) })
	m.made[to] = m.made[to] || err == nil
	return err
}

func (m mover) rename(from, to string) (err error) {
	flags := uint(0)
	if m.existing == 'n' {
		flags = unix.RENAME_NOREPLACE // somebody may make the file just now
	}
	err = unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, flags)
	if errors.Is(err, unix.EINVAL) && flags != 0 { // not every file system knows the flag
		err = unix.Rename(from, to)
	}
	switch {
	case errors.Is(err, unix.EXDEV):
		err = m.across(from, to)
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("cannot move directory %s into itself, %s", from, to)
	case errors.Is(err, unix.EEXIST) && flags != 0:
		return nil
	case err != nil:
		return cli.Cannot("move", from+" to "+to, err)
	}
	if err == nil && m.verbose {
		fmt.Fprintf(m.call.Out, "%s -> %s\n", from, to)
	}
	return err
}

func (m mover) mayReplace(to string, target os.FileInfo) bool {
	switch {
	case m.existing == 'i':
		return m.call.Ask("replace %s", to)
	case m.existing == 0 && m.terminal && target.Mode()&os.ModeSymlink == 0 && unix.Access(to, unix.W_OK) != nil:
		return m.call.Ask("replace write-protected %s", to)
	}
	return true
}

// across moves between file systems: a whole copy beside the destination takes its place,
// and only then is the original removed.
func (m mover) across(from, to string) error {
	to = strings.TrimRight(to, "/")
	beside := filepath.Join(filepath.Dir(to), ".mv"+strconv.Itoa(os.Getpid())+"-"+filepath.Base(to))
	copier := filecopy.Copier{Recursive: true, Keep: filecopy.All, Failed: m.call.Warn}
	if !copier.Copy(from, beside) {
		os.RemoveAll(beside)
		return fmt.Errorf("cannot move %s to %s: it could not be copied; nothing was changed", from, to)
	}
	if err := unix.Rename(beside, to); err != nil {
		os.RemoveAll(beside)
		return cli.Cannot("move", from+" to "+to, err)
	}
	if err := os.RemoveAll(from); err != nil {
		return cli.Cannot("remove", from, err)
	}
	return nil
}
