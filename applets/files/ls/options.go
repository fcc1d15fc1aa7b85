package ls

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// allMarks is -F, by the type of file: * program, / directory, = socket, @ symlink, | pipe.
const allMarks = "*/=@|"

func (l *lister) parse() ([]string, error) {
	o := l.call.Options("[FILE...]", "ls -la\nls -ltrh /var/log\nls -d */")
	do := func(set func()) func(string) error { return func(string) error { set(); return nil } }
	o.Flag(&l.all, 'a', "all", "include names that start with a dot")
	o.Flag(&l.almostAll, 'A', "almost-all", "like -a, without . and ..")
	o.Flag(&l.directory, 'd', "directory", "list directories themselves, not their contents")
	o.Flag(&l.recursive, 'R', "recursive", "list subdirectories recursively")
	o.Func(do(func() { l.follow = followAll }), 'L', "dereference", "", "show the targets of symlinks")
	o.Func(do(func() { l.follow = followOperands }), 'H', "dereference-command-line", "", "like -L, for symlinks on the command line only")

	long := func() { l.long = true }
	o.Func(do(long), 'l', "", "", "print mode, links, owner, group, size and time")
	o.Func(do(func() { long(); l.noOwner = true }), 'g', "", "", "like -l without the owner")
	o.Func(do(func() { long(); l.noGroup = true }), 'o', "", "", "like -l without the group")
	o.Flag(&l.noGroup, 'G', "no-group", "omit the group")
	o.Func(do(func() { long(); l.numeric = true }), 'n', "numeric-uid-gid", "", "like -l with numeric user and group IDs")
	o.Flag(&l.human, 'h', "human-readable", "print sizes like 1.5K and 12M")
	o.Flag(&l.inode, 'i', "inode", "print the inode number")
	o.Flag(&l.blocks, 's', "size", "print the allocated size")
	o.Func(do(func() {}), 'k', "kibibytes", "", "count the allocated size in blocks of 1024 bytes (always on)")
	o.Func(l.setTimeStyle, 0, "time-style", "STYLE", "full-iso, long-iso, iso, or +FORMAT as for date")
	o.Func(do(func() { long(); l.setTimeStyle("full-iso") }), 0, "full-time", "", "like -l --time-style=full-iso")

	o.Func(do(func() { l.order = byTime }), 't', "", "", "sort by time, newest first")
	o.Func(do(func() { l.order = bySize }), 'S', "", "", "sort by size, largest first")
	o.Func(do(func() { l.order = byExtension }), 'X', "", "", "sort by extension")
	o.Func(do(func() { l.order = byVersion }), 'v', "", "", "sort by version: 1.9 is before 1.10")
	o.Func(do(func() { l.order = unsorted }), 'U', "", "", "do not sort")
	o.Flag(&l.reverse, 'r', "reverse", "reverse the order")
	o.Flag(&l.dirsTop, 0, "group-directories-first", "list directories before files")
	changed, accessed := false, false
	o.Flag(&changed, 'c', "", "use the inode change time (ctime)")
	o.Flag(&accessed, 'u', "", "use the access time (atime)")

	o.Func(do(func() { l.layout = oneColumn }), '1', "", "", "one name per line")
	o.Func(do(func() { l.layout, l.long = down, false }), 'C', "", "", "columns, sorted downwards (default on a terminal)")
	o.Func(do(func() { l.layout, l.long = across, false }), 'x', "", "", "columns, sorted across")
	o.Func(func(text string) (err error) { l.width, err = strconv.Atoi(text); return err }, 'w', "width", "COLUMNS", "output width")
	o.Func(do(func() { l.marks = allMarks }), 'F', "classify", "", "mark programs *, directories /, symlinks @, pipes |, sockets =")
	o.Func(do(func() { l.marks = "/" }), 'p', "", "", "mark directories /")
	o.Flag(&l.quote, 0, "quote", "quote names for the shell (default on a terminal)")
	o.Func(do(func() { l.quote = false }), 'N', "literal", "", "do not quote names")
	o.Flag(&l.hideControl, 'q', "hide-control-chars", "print ? for each character that cannot be printed")
	o.Func(l.setFormat, 0, "format", "WORD", "single-column, long, vertical or across")
	o.Func(l.setColor, 0, "color", "[WHEN]", "colour names by type: always, never or auto (default; on a terminal)")
	paths, err := o.Parse()

	switch {
	case accessed:
		l.stamp = func(s *unix.Stat_t) unix.Timespec { return s.Atim }
	case changed:
		l.stamp = func(s *unix.Stat_t) unix.Timespec { return s.Ctim }
	}
	if (accessed || changed) && !l.long && l.order == byName {
		l.order = byTime
	}
	return paths, err
}

func (l *lister) setFormat(word string) error {
	l.long = word == "long" || word == "verbose"
	switch word {
	case "single-column", "long", "verbose":
		l.layout = oneColumn
	case "vertical":
		l.layout = down
	case "across", "horizontal":
		l.layout = across
	default:
		return fmt.Errorf("expected single-column, long, vertical or across")
	}
	return nil
}

func (l *lister) setColor(when string) error {
	switch when {
	case "", "always", "yes", "force":
		l.color = true
	case "auto", "tty", "if-tty":
		l.color = l.terminal
	case "never", "no", "none":
		l.color = false
	default:
		return fmt.Errorf("expected always, auto or never")
	}
	return nil
}

func (l *lister) setTimeStyle(style string) error {
	format, isNamed := map[string]string{"full-iso": "%F %T.%N %z", "long-iso": "%F %R", "iso": "%m-%d %R"}[style]
	switch {
	case isNamed:
	case style == "locale":
		l.timeStyle = nil
		return nil
	case strings.HasPrefix(style, "+"):
		format = style[1:]
	default:
		return fmt.Errorf("expected full-iso, long-iso, iso, locale or +FORMAT")
	}
	l.timeStyle = &format
	return nil
}
