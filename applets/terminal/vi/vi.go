// Package vi is the applet vi: it connects package editor with the terminal and the disk.
package vi

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/terminal/vi/internal/editor"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// Main is the applet.
func Main(c *cli.Call) error {
	readOnly := false
	command := ""
	o := c.Options("[FILE...]", "vi /etc/hosts\nvi -c /error notes.txt")
	o.Flag(&readOnly, 'R', "", "read-only: writing needs :w!")
	o.Value(&command, 'c', "", "COMMAND", "run this ex command at startup")
	names, err := o.Parse()
	if err != nil {
		return err
	}
	if len(names) > 0 && len(names[0]) > 1 && names[0][0] == '+' {
		command, names = names[0][1:], names[1:]
	}
	if terminal.Dumb(os.Getenv("TERM")) {
		return errors.New("cannot edit on this terminal: TERM has no cursor addressing; try 'export TERM=vt100'")
	}
	tty, err := terminal.Open(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	defer tty.Close()
	tty.EndOn(unix.SIGHUP, unix.SIGTERM)
	e := editor.New(editor.Files{Read: read, Write: write}, names, readOnly)
	defer e.Close()
	if err := tty.Raw(); err != nil {
		return err
	}
	tty.Full()
	defer tty.Leave()
	defer rescue(c, tty, e)
	if command != "" {
		for _, r := range ":" + command + "\r" {
			e.Press(terminal.Key{Name: terminal.Rune, Rune: r})
		}
	}
	converse(tty, e)
	return nil
}

func converse(tty *terminal.Terminal, e *editor.Editor) {
	e.Resize(tty.Size())
	for {
		if !tty.Waiting() {
			tty.Show(e.View())
		}
		key := tty.Key()
		switch {
		case key.Name == terminal.Closed:
			keepChanges(e)
			return
		case key.Name == terminal.Resized:
			e.Resize(tty.Size())
			continue
		case key.Is(terminal.Ctrl('l')):
			tty.Redraw()
		}
		if !e.Press(key) {
			return
		}
	}
}

// rescue gives the terminal back when the editor breaks, and saves the text.
func rescue(c *cli.Call, tty *terminal.Terminal, e *editor.Editor) {
	r := recover()
	if r == nil {
		return
	}
	tty.Leave()
	tty.Restore()
	if path := keepChanges(e); path != "" {
		fmt.Fprintf(c.Err, "vi: the text is in %s\n", path)
	}
	panic(r)
}

// keepChanges writes unsaved text beside its file, when there is nobody left to ask.
func keepChanges(e *editor.Editor) string {
	name, text, changed := e.Text()
	if !changed {
		return ""
	}
	name = cmp.Or(name, "unnamed")
	for _, path := range []string{name + ".rescued", filepath.Join(os.TempDir(), filepath.Base(name)+".rescued")} {
		if atomicfile.Write(path, []byte(text), 0o600) == nil {
			return path
		}
	}
	return ""
}

func read(name string) (text string, readOnly bool, err error) {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, err
	}
	if err != nil {
		return "", false, cli.Cannot("open", name, err)
	}
	if !info.Mode().IsRegular() {
		return "", false, fmt.Errorf("cannot edit %s: it is not a regular file", name)
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return "", false, cli.Cannot("open", name, err)
	}
	return string(data), unix.Faccessat(unix.AT_FDCWD, name, unix.W_OK, unix.AT_EACCESS) != nil, nil
}

// write replaces a file as a whole, with its mode and owner, behind any symlinks. Where
// that cannot be, because its folder is not writable or it has other names, it is written
// in place.
func write(name, text string, overwrite bool) error {
	path := name
	if real, err := filepath.EvalSymlinks(name); err == nil {
		path = real
	}
	mode := fs.FileMode(0o666 &^ filemode.Umask())
	info, err := os.Stat(path)
	if err == nil {
		if !overwrite {
			return fmt.Errorf("cannot write %s: it already exists; ':w! %s' overwrites it", name, name)
		}
		mode = info.Mode() & (fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky)
	}
	if err != nil || info.Mode().IsRegular() && info.Sys().(*syscall.Stat_t).Nlink == 1 {
		failed := atomicfile.Write(path, []byte(text), mode)
		if failed == nil || err != nil && !errors.Is(failed, fs.ErrPermission) {
			return failed
		}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return cli.Cannot("write", name, err)
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return cli.Cannot("write", name, err)
	}
	return nil
}
