package editor

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

const tab = 8

// columnOf is where a byte of a line stands, as if the screen were wide enough.
func (e *Editor) columnOf(row, col int) int {
	column := 0
	for _, r := range e.lines.at(row)[:col] {
		column += terminal.Columns(terminal.Text(r, column, tab))
	}
	return column
}

// byteAt is the opposite of columnOf: the character at a column, or the last one.
func (e *Editor) byteAt(row, column int) int {
	at, last := 0, 0
	for i, r := range e.lines.at(row) {
		width := terminal.Columns(terminal.Text(r, at, tab))
		if column >= 0 && at+width > column {
			return i
		}
		at += width
		last = i
	}
	return last
}

func (e *Editor) margin() int {
	if e.options.number {
		return 8
	}
	return 0
}

// rowsOf draws a line, and says in which of its rows and at which column a byte is.
func (e *Editor) rowsOf(number, col int) (rows []string, row, column int) {
	width := e.columns - e.margin()
	margin := ""
	if e.options.number {
		margin = fmt.Sprintf("%7d ", number+1)
	}
	line := e.lines.at(number)
	var text strings.Builder
	at, marked := 0, false
	wrap := func() {
		if marked {
			text.WriteString("\x1b[m")
		}
		rows = append(rows, margin+text.String())
		text.Reset()
		if marked {
			text.WriteString("\x1b[7m")
		}
		margin, at = strings.Repeat(" ", len(margin)), 0
	}
	total := 0
	for i := 0; i <= len(line); {
		r, size := utf8.DecodeRuneInString(line[i:])
		shown := ""
		if i < len(line) {
			shown = terminal.Text(r, total, tab)
		}
		columns := terminal.Columns(shown)
		if at+max(columns, 1) > width && r != '\t' || at >= width {
			wrap()
		}
		if i == col {
			row, column = len(rows), at+len(margin)
			if e.typesOver(number) && r == '\t' && i < len(line) {
				column += min(columns, width-at) - 1 // vi shows the cursor at a tab's end
			}
		}
		if in := e.isSelected(number, i); in != marked {
			marked = in
			text.WriteString(map[bool]string{true: "\x1b[7m", false: "\x1b[m"}[in])
		}
		if i == len(line) {
			break
		}
		total += columns
		for r == '\t' && at+columns > width {
			text.WriteString(shown[:width-at])
			columns -= width - at
			shown = shown[width-at:]
			wrap()
		}
		text.WriteString(shown)
		at += columns
		i += size
	}
	if marked {
		text.WriteString("\x1b[m")
	}
	return append(rows, margin+text.String()), row, column
}

func (e *Editor) typesOver(number int) bool { return e.mode == "" && number == e.row }

func (e *Editor) isSelected(row, col int) bool {
	if e.from == nil {
		return false
	}
	from, to := ordered(*e.from, place{e.row, e.col})
	switch {
	case row < from.row || row > to.row:
		return false
	case e.wholeLines:
		return true
	}
	return (row > from.row || col >= from.col) && (row < to.row || col <= to.col)
}

// bottom is the last line on the screen.
func (e *Editor) bottom() int {
	left, i := e.height-1, e.top
	for ; i < e.lines.count()-1; i++ {
		rows, _, _ := e.rowsOf(i, 0)
		if left -= len(rows); left <= 0 {
			break
		}
	}
	return i
}

// scroll moves the screen as little as it takes to have the cursor on it, or puts the
// cursor into its middle after a jump.
func (e *Editor) scroll() {
	page := e.height - 1
	_, row, _ := e.rowsOf(e.row, e.col)
	if e.row < e.top || e.row == e.top && row < e.skip {
		if e.top-e.row > page {
			e.scrollTo('z')
			return
		}
		e.top, e.skip = e.row, 0
	}
	if e.row-e.top > 2*page {
		e.scrollTo('z')
		return
	}
	for {
		above := -e.skip
		for i := e.top; i < e.row; i++ {
			rows, _, _ := e.rowsOf(i, 0)
			above += len(rows)
		}
		if above+row < page {
			return
		}
		if e.top < e.row {
			e.top, e.skip = e.top+1, 0
		} else {
			e.skip = row - page + 1
			return
		}
	}
}

// scrollTo is z: the cursor's line to the top, the middle or the bottom.
func (e *Editor) scrollTo(where rune) {
	left := 0
	switch where {
	case 'z', '.':
		left = (e.height - 1) / 2
	case 'b', '-':
		left = e.height - 2
	}
	e.top, e.skip = e.row, 0
	for e.top > 0 {
		rows, _, _ := e.rowsOf(e.top-1, 0)
		if left -= len(rows); left < 0 {
			break
		}
		e.top--
	}
}

// View returns the rows of the screen and the place of the cursor.
func (e *Editor) View() (lines []string, row, column int) {
	e.flush()
	e.keepInText()
	e.scroll()
	page := e.height - 1
	for i := e.top; len(lines) < page+e.skip; i++ {
		if i >= e.lines.count() {
			lines = append(lines, "~")
			continue
		}
		rows, r, c := e.rowsOf(i, e.col)
		if i == e.row {
			row, column = len(lines)+r-e.skip, c
		}
		lines = append(lines, rows...)
	}
	lines = lines[e.skip : e.skip+page]
	if e.typing != nil {
		typing := string(e.typing[max(len(e.typing)-e.columns, 0):])
		for terminal.Columns(typing) >= e.columns {
			typing = typing[1:]
		}
		return append(lines, typing), page, terminal.Columns(typing)
	}
	return append(lines, e.status()), row, min(column, e.columns-1)
}

func (e *Editor) status() string {
	left, right := cmp.Or(e.message, e.mode), fmt.Sprintf("%d,%d", e.row+1, utf8.RuneCountInString(e.line()[:e.col])+1)
	room := e.columns - len(right) - 2
	left = left[:min(len(left), utf8.UTFMax*e.columns)]
	for terminal.Columns(left) > room {
		_, size := utf8.DecodeLastRuneInString(left)
		left = left[:len(left)-size]
	}
	return left + strings.Repeat(" ", room-terminal.Columns(left)+1) + right
}
