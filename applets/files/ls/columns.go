package ls

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/quote"
)

// print writes entries in the layout asked for.
func (l *lister) print(entries []*entry) {
	if l.long {
		l.printLong(entries)
		return
	}
	texts, lengths := make([]string, len(entries)), make([]int, len(entries))
	widths := make([]int, 2) // of inode and blocks
	for _, e := range entries {
		for i, c := range l.prefix(e) {
			widths[i] = max(widths[i], len(c.text))
		}
	}
	for i, e := range entries {
		for column, c := range l.prefix(e) {
			texts[i] += fmt.Sprintf("%*s ", widths[column], c.text)
		}
		plain := *l
		plain.color = false
		lengths[i] = utf8.RuneCountInString(texts[i] + plain.decorated(e))
		texts[i] += l.decorated(e)
	}
	if l.layout == oneColumn {
		for _, text := range texts {
			l.call.Out.WriteString(text + "\n")
		}
		return
	}
	l.printColumns(texts, lengths)
}

// printColumns uses as many columns as fit, two blanks apart.
func (l *lister) printColumns(texts []string, lengths []int) {
	const narrowest = 3
	at := func(row, column, rows, columns int) int {
		if l.layout == across {
			return row*columns + column
		}
		return column*rows + row
	}
	var widths []int
	rows := len(texts)
	for columns := min(len(texts), max(1, l.width/narrowest)); columns > 0; columns-- {
		rows = (len(texts) + columns - 1) / columns
		widths = make([]int, columns)
		total := 0
		for column := range widths {
			widths[column] = narrowest
			for row := range rows {
				if i := at(row, column, rows, columns); i < len(texts) {
					gap := 2
					if column == columns-1 {
						gap = 0
					}
					widths[column] = max(widths[column], lengths[i]+gap)
				}
			}
			total += widths[column]
		}
		if total < l.width {
			break
		}
	}
	for row := range rows {
		pending := 0
		for column, width := range widths {
			i := at(row, column, rows, len(widths))
			if i >= len(texts) {
				break
			}
			l.call.Out.WriteString(strings.Repeat(" ", pending) + texts[i])
			pending = width - lengths[i]
		}
		l.call.Out.WriteByte('\n')
	}
}

func (l *lister) shown(name string) string {
	if l.quote {
		return quote.Needed(name)
	}
	if l.hideControl {
		return strings.Map(func(r rune) rune {
			if r == unicode.ReplacementChar || !unicode.IsGraphic(r) {
				return '?'
			}
			return r
		}, name)
	}
	return name
}

// decorated is the name with its colour and mark.
func (l *lister) decorated(e *entry) string {
	text := l.shown(e.name)
	if color := colorOf(e); l.color && color != "" {
		text = "\x1b[" + color + "m" + text + "\x1b[0m"
	}
	mark := ""
	switch e.kind() {
	case unix.S_IFDIR:
		mark = "/"
	case unix.S_IFLNK:
		if !l.long { // the long format has an arrow
			mark = "@"
		}
	case unix.S_IFIFO:
		mark = "|"
	case unix.S_IFSOCK:
		mark = "="
	case unix.S_IFREG:
		if e.stat.Mode&0o111 != 0 {
			mark = "*"
		}
	}
	if strings.Contains(l.marks, mark) {
		text += mark
	}
	return text
}

// colorOf returns the codes that dircolors has for the type of a file.
func colorOf(e *entry) string {
	mode := e.stat.Mode
	switch e.kind() {
	case unix.S_IFDIR:
		switch {
		case mode&unix.S_ISVTX != 0 && mode&0o002 != 0:
			return "30;42"
		case mode&0o002 != 0:
			return "34;42"
		case mode&unix.S_ISVTX != 0:
			return "37;44"
		}
		return "01;34"
	case unix.S_IFLNK:
		target := *e
		if target.look(true); target.kind() == unix.S_IFLNK {
			return "40;31;01" // to nothing
		}
		return "01;36"
	case unix.S_IFIFO:
		return "40;33"
	case unix.S_IFSOCK:
		return "01;35"
	case unix.S_IFBLK, unix.S_IFCHR:
		return "40;33;01"
	}
	switch {
	case mode&unix.S_ISUID != 0:
		return "37;41"
	case mode&unix.S_ISGID != 0:
		return "30;43"
	case mode&0o111 != 0:
		return "01;32"
	}
	return ""
}
