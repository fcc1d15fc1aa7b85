package pager

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// A cell is one character as it is shown, with the colours that begin before it.
type cell struct {
	text  string
	width int
}

const (
	reverse = "\x1b[7m"
	plain   = "\x1b[m"
)

// cells prepares a line for the screen: tabs and control characters replaced, matches of
// the search marked, colours kept when they are wanted.
func (p *Pager) cells(line string) []cell {
	var marks [][]int
	if p.search != nil && !p.hidden {
		marks = p.search.FindAll([]byte(line), -1)
	}
	var list []cell
	column, pending, marked := 0, "", false
	for i := 0; i < len(line); {
		if p.Colours && line[i] == 0x1b {
			if n := colourSequence(line[i:]); n > 0 {
				pending += line[i : i+n]
				i += n
				continue
			}
		}
		for len(marks) > 0 && i >= marks[0][1] {
			marks = marks[1:]
		}
		r, size := utf8.DecodeRuneInString(line[i:])
		text := terminal.Text(r, column, 8)
		prefix := pending
		if in := len(marks) > 0 && i >= marks[0][0]; in != marked {
			marked = in
			prefix = map[bool]string{true: reverse, false: plain}[in] + prefix
		}
		width := terminal.Columns(text)
		if r == '\t' { // a tab may be wrapped within
			for range width {
				list = append(list, cell{prefix + " ", 1})
				prefix = ""
			}
		} else {
			list = append(list, cell{prefix + text, width})
		}
		pending = ""
		column += width
		i += size
	}
	if (marked || pending != "") && len(list) > 0 {
		list[len(list)-1].text += pending + plain
	}
	return list
}

// colourSequence returns the length of an "ESC [ ... m" at the start of a text, or 0.
func colourSequence(text string) int {
	for i := 2; i < len(text) && text[1] == '['; i++ {
		switch c := text[i]; {
		case c == 'm':
			return i + 1
		case (c < '0' || c > '9') && c != ';' && c != ':':
			return 0
		}
	}
	return 0
}

// rows splits a line into the rows it takes on the screen.
func (p *Pager) rows(number int) []string {
	line, ok := p.text().Line(number)
	if !ok {
		return nil
	}
	width, margin := p.columns, ""
	if p.Numbers {
		margin = fmt.Sprintf("%7d ", number+1)
		width = max(width-len(margin), 1)
	}
	list := p.cells(line)
	var rows []string
	row, column, skip := strings.Builder{}, 0, p.left
	active := "" // colours that are on where a row ends
	finish := func() string {
		text := margin + row.String()
		if active != "" {
			text += plain
		}
		row.Reset()
		row.WriteString(active)
		return text
	}
	for _, c := range list {
		if p.Chop && skip > 0 {
			skip -= c.width
			row.WriteString(onlyColours(c.text))
			active = colours(active, c.text)
			continue
		}
		if column+c.width > width {
			if p.Chop {
				break
			}
			rows = append(rows, finish())
			margin, column = strings.Repeat(" ", len(margin)), 0
		}
		row.WriteString(c.text)
		active = colours(active, c.text)
		column += c.width
	}
	return append(rows, finish())
}

// colours returns which colours are on after a cell, given those before it.
func colours(active, text string) string {
	for {
		at := strings.IndexByte(text, 0x1b)
		if at < 0 {
			return active
		}
		text = text[at:]
		n := max(colourSequence(text), 1)
		if active += text[:n]; text[:n] == plain || text[:n] == "\x1b[0m" {
			active = ""
		}
		text = text[n:]
	}
}

func onlyColours(text string) string {
	out := ""
	for text != "" && text[0] == 0x1b {
		n := colourSequence(text)
		if n == 0 {
			break
		}
		out, text = out+text[:n], text[n:]
	}
	return out
}

// View returns the screen's rows and the place of the cursor.
func (p *Pager) View() (lines []string, row, column int) {
	page := p.rowsAvailable()
	at, skip := p.top.line, p.top.row
	for len(lines) < page {
		rows := p.rows(at)
		if rows == nil {
			lines = append(lines, "~")
			continue
		}
		lines = append(lines, rows[min(skip, len(rows)):]...)
		at, skip = at+1, 0
	}
	lines = lines[:page]
	status := p.status(at)
	return append(lines, status), page, min(terminal.Columns(strings.ReplaceAll(strings.ReplaceAll(status, reverse, ""), plain, "")), p.columns-1)
}

// status is the last row: what is being typed, a message, or where we are.
func (p *Pager) status(after int) string {
	cut := func(text string) string {
		for terminal.Columns(text) >= p.columns {
			_, size := utf8.DecodeLastRuneInString(text)
			text = text[:len(text)-size]
		}
		return text
	}
	_, more := p.text().Line(after)
	switch {
	case p.typing != 0:
		return cut(string(p.typing) + string(p.typed))
	case p.message != "":
		return reverse + cut(p.message) + plain
	case p.Following:
		return reverse + cut("waiting for data; Ctrl-C stops") + plain
	case p.help != nil:
		return reverse + cut("help: q returns") + plain
	case p.top == (place{}) && !p.moved:
		name := p.text().Name
		if len(p.texts) > 1 {
			name += fmt.Sprintf(" (file %d of %d)", p.current+1, len(p.texts))
		}
		if !more {
			name += " (END)"
		}
		return reverse + cut(name) + plain
	case !more:
		return reverse + "(END)" + plain
	case p.Verbose:
		return reverse + cut(fmt.Sprintf("%s line %d", p.text().Name, p.top.line+1)) + plain
	}
	return ":"
}
