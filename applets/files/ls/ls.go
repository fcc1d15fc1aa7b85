// Package ls is the applet ls.
package ls

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// A lister is what the options make of ls.
type lister struct {
	call  *cli.Call
	names owner.Names
	now   time.Time

	layout       layout
	width        int // of the terminal
	terminal     bool
	color, quote bool

	all, almostAll, directory, recursive, inode, blocks bool
	marks                                               string // -F: */=>@| ; -p: /
	follow                                              follow

	long, numeric, human, noOwner, noGroup bool
	timeStyle                              *string // for strftime; nil is that of POSIX

	stamp            func(*unix.Stat_t) unix.Timespec
	order            order
	reverse, dirsTop bool

	printed     bool // something stands above: a blank line goes between
	hideControl bool
	cells       []cell // is kept for the next directory
}

type layout int

const (
	oneColumn layout = iota
	down             // -C
	across           // -x
)

type follow int

const (
	followDefault  follow = iota // directories on the command line, unless -l, -d or -F
	followOperands               // -H
	followAll                    // -L
)

// exitOperand is the code for an operand that cannot be listed; what is wrong further
// below is an ordinary failure.
const exitOperand = 2

// Main lists files and the contents of directories.
func Main(c *cli.Call) error {
	l := &lister{call: c, now: time.Now(), width: 80, stamp: modified}
	size, err := unix.IoctlGetWinsize(int(os.Stdout.Fd()), unix.TIOCGWINSZ)
	if l.terminal = err == nil; l.terminal {
		l.layout, l.quote = down, true
		l.color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
		if size.Col > 0 {
			l.width = int(size.Col)
		}
	}
	if columns, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && columns > 0 {
		l.width = columns
	}
	paths, err := l.parse()
	if err != nil {
		return err
	}
	if len(paths) == 0 {
		paths = []string{"."}
	}
	return l.operands(paths)
}

func (l *lister) operands(paths []string) error {
	var files, dirs []*entry
	bad := false
	for _, path := range paths {
		e := &entry{name: path, path: path}
		followed := l.follow != followDefault || !l.long && !l.directory && l.marks != allMarks
		err := e.look(followed)
		if err == nil && l.follow == followAll && e.kind() == unix.S_IFLNK {
			err = unix.Stat(path, &e.stat) // says why it cannot be followed
		}
		if err != nil {
			l.call.Warn(cli.Cannot("find", path, err))
			bad = true
			continue
		}
		if e.kind() == unix.S_IFDIR && !l.directory {
			dirs = append(dirs, e)
		} else {
			files = append(files, e)
		}
	}
	l.sort(files)
	l.sort(dirs)
	if len(files) > 0 {
		l.print(files)
		l.printed = true
	}
	for _, dir := range dirs {
		if !l.list(dir, len(paths) > 1 || l.recursive, nil) {
			bad = true
		}
	}
	if bad {
		return cli.Exit(exitOperand)
	}
	return nil
}

// list prints what is in a directory, and with -R below it. above are the directories
// that lead there.
func (l *lister) list(dir *entry, heading bool, above []*entry) (ok bool) {
	for _, other := range above {
		if l.follow == followAll && other.stat.Ino == dir.stat.Ino && other.stat.Dev == dir.stat.Dev {
			l.call.Warn(fmt.Errorf("cannot list %s: directory loop back to %s", dir.path, other.path))
			return false
		}
	}
	entries, err := l.read(dir.path)
	if err != nil {
		l.call.Warn(cli.Cannot("open directory", dir.path, err))
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	if heading {
		if l.printed {
			l.call.Out.WriteByte('\n')
		}
		l.call.Out.WriteString(l.shown(dir.path) + ":\n")
	}
	l.printed = true
	l.sort(entries)
	if l.long || l.blocks {
		fmt.Fprintf(l.call.Out, "total %s\n", l.total(entries))
	}
	l.print(entries)
	if !l.recursive {
		return true
	}
	for _, e := range entries {
		if e.name != "." && e.name != ".." && e.kind() == unix.S_IFDIR {
			if l.follow == followAll && e.look(true) != nil {
				continue
			}
			l.list(e, true, append(above, dir))
		}
	}
	return true
}
