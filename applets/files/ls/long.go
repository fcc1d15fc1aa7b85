package ls

import (
	"fmt"
	"os"
	"strconv"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/base/strftime"
)

// A cell is a field of the long format; numbers stand at the right of their column.
type cell struct {
	text  string
	right bool
}

const maxCells = 8 // of a row

func (l *lister) printLong(entries []*entry) {
	deviceWidth := 0 // of the minor number, behind the comma
	for _, e := range entries {
		if isDevice(e) {
			deviceWidth = max(deviceWidth, len(strconv.Itoa(int(unix.Minor(e.stat.Rdev)))))
		}
	}
	var widths [maxCells]int
	l.cells = l.cells[:0]
	for _, e := range entries {
		start := len(l.cells)
		l.cells = l.appendRow(l.cells, e, deviceWidth)
		for i, c := range l.cells[start:] {
			widths[i] = max(widths[i], len(c.text))
		}
	}
	var line []byte
	for i, e := range entries {
		columns := len(l.cells) / len(entries)
		line = line[:0]
		for column, c := range l.cells[i*columns:][:columns] {
			line = append(c.appendTo(line, widths[column]), ' ')
		}
		line = append(line, l.decorated(e)...)
		if e.kind() == unix.S_IFLNK {
			line = append(line, l.target(e)...)
		}
		line = append(line, '\n')
		_, _ = l.call.Out.Write(line) // the flush reports it
	}
}

func (c cell) appendTo(line []byte, width int) []byte {
	if !c.right {
		line = append(line, c.text...)
	}
	for range width - utf8.RuneCountInString(c.text) {
		line = append(line, ' ')
	}
	if c.right {
		line = append(line, c.text...)
	}
	return line
}

func isDevice(e *entry) bool { return e.kind() == unix.S_IFBLK || e.kind() == unix.S_IFCHR }

// appendRow adds the fields that come before the name. All entries have the same number.
func (l *lister) appendRow(row []cell, e *entry, deviceWidth int) []cell {
	s := &e.stat
	row = append(row, l.prefix(e)...)
	mode := filemode.String(s.Mode)
	if n, err := unix.Lgetxattr(e.path, "system.posix_acl_access", nil); err == nil && n > 0 {
		mode += "+"
	}
	row = append(row, cell{mode, false}, cell{strconv.FormatUint(uint64(s.Nlink), 10), true})
	if !l.noOwner {
		row = append(row, l.owner(s.Uid, l.names.User))
	}
	if !l.noGroup {
		row = append(row, l.owner(s.Gid, l.names.Group))
	}
	switch {
	case isDevice(e):
		row = append(row, cell{fmt.Sprintf("%d, %*d", unix.Major(s.Rdev), deviceWidth, unix.Minor(s.Rdev)), true})
	case l.human:
		row = append(row, cell{size.Human(uint64(s.Size)), true})
	default:
		row = append(row, cell{strconv.FormatInt(s.Size, 10), true})
	}
	return append(row, cell{l.date(l.time(e)), false})
}

// prefix gives what -i and -s ask for, in every layout.
func (l *lister) prefix(e *entry) []cell {
	var row []cell
	if l.inode {
		row = append(row, cell{strconv.FormatUint(e.stat.Ino, 10), true})
	}
	if l.blocks {
		row = append(row, cell{l.space(uint64(e.stat.Blocks) * 512), true})
	}
	return row
}

func (l *lister) owner(id uint32, name func(uint32) string) cell {
	number := strconv.FormatUint(uint64(id), 10)
	if l.numeric {
		return cell{number, true}
	}
	text := name(id)
	return cell{text, text == number}
}

func (l *lister) date(at time.Time) string {
	if l.timeStyle != nil {
		return strftime.Format(*l.timeStyle, at)
	}
	return strftime.List(at, l.now)
}

func (l *lister) space(bytes uint64) string {
	if l.human {
		return size.Human(bytes)
	}
	return size.In(1024)(bytes)
}

func (l *lister) total(entries []*entry) string {
	var sum uint64
	for _, e := range entries {
		sum += uint64(e.stat.Blocks) * 512
	}
	return l.space(sum)
}

func (l *lister) target(e *entry) string {
	target, err := os.Readlink(e.path)
	if err != nil {
		l.call.Warn(cli.Cannot("read link", e.path, err))
		return ""
	}
	at := *e
	if at.look(true) != nil || at.kind() == unix.S_IFLNK {
		return " -> " + l.shown(target)
	}
	at.name = target
	return " -> " + l.decorated(&at)
}
