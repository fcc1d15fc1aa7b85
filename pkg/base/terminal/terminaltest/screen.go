// Package terminaltest shows tests what a person would see. Only tests import it.
package terminaltest

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// A Screen is the part of a VT100 that corebox's programs use. Write takes what they
// print; a sequence it does not know is an error, so that none slips in unnoticed.
type Screen struct {
	Unknown       []string // sequences that are not in use
	columns, rows int
	cells         [][]rune
	row, column   int
	rest          []byte
	text          strings.Builder // all characters, without the sequences
	answer        func(string)    // for the terminal's answers; may be nil
}

// NewScreen returns an empty screen.
func NewScreen(columns, rows int) *Screen {
	s := &Screen{columns: columns, rows: rows}
	s.clear(0, rows)
	return s
}

func (s *Screen) clear(from, to int) {
	for len(s.cells) < s.rows {
		s.cells = append(s.cells, nil)
	}
	for i := from; i < to; i++ {
		s.cells[i] = slices.Repeat([]rune{' '}, s.columns)
	}
}

// Write implements io.Writer.
func (s *Screen) Write(p []byte) (int, error) {
	s.rest = append(s.rest, p...)
	for len(s.rest) > 0 {
		if s.rest[0] == 0x1b {
			n := s.sequence(string(s.rest))
			if n == 0 {
				break // the rest of it is still to come
			}
			s.rest = s.rest[n:]
			continue
		}
		if !utf8.FullRune(s.rest) {
			break
		}
		r, n := utf8.DecodeRune(s.rest)
		s.rest = s.rest[n:]
		s.put(r)
	}
	return len(p), nil
}

func (s *Screen) put(r rune) {
	s.text.WriteRune(r)
	switch r {
	case '\r':
		s.column = 0
		return
	case '\n':
		s.down()
		return
	case '\b':
		s.column = max(s.column-1, 0)
		return
	case '\a':
		return
	case '\t':
		s.column = min(s.column/8*8+8, s.columns-1)
		return
	}
	width := terminal.Width(r)
	if width == 0 {
		return
	}
	if s.column+width > s.columns { // the wrap that was put off
		s.column = 0
		s.down()
	}
	s.cells[s.row][s.column] = r
	if width == 2 {
		s.cells[s.row][s.column+1] = 0
	}
	s.column += width
}

func (s *Screen) down() {
	if s.row++; s.row == s.rows {
		s.row--
		s.cells = append(s.cells[1:], slices.Repeat([]rune{' '}, s.columns))
	}
}

// sequence obeys an escape sequence and returns its length, 0 when it is not complete.
func (s *Screen) sequence(text string) int {
	if len(text) < 2 {
		return 0
	}
	if text[1] != '[' {
		return 2 // ESC 7 and ESC 8 save and restore the cursor, around a question
	}
	end := 2
	for end < len(text) && (text[end] < '@' || text[end] > '~') {
		end++
	}
	if end == len(text) {
		return 0
	}
	first, second := 0, 0
	fmt.Sscanf(text[2:end], "%d;%d", &first, &second)
	switch text[end] {
	case 'A':
		s.row = max(s.row-max(first, 1), 0)
	case 'C':
		s.column = min(s.column+max(first, 1), s.columns-1)
	case 'H':
		if first < 999 {
			s.row, s.column = min(max(first, 1), s.rows)-1, min(max(second, 1), s.columns)-1
		}
	case 'J':
		s.erase(s.column)
		s.clear(s.row+1, s.rows)
	case 'K':
		s.erase(s.column)
	case 'm', 'h', 'l':
		if strings.Contains(text[2:end], "1049") {
			s.clear(0, s.rows)
		}
	case 'n':
		if s.answer != nil {
			s.answer(fmt.Sprintf("\x1b[%d;%dR", s.rows, s.columns))
		}
	default:
		s.Unknown = append(s.Unknown, text[:end+1])
	}
	return end + 1
}

func (s *Screen) erase(from int) {
	for i := min(from, s.columns-1); i < s.columns; i++ {
		s.cells[s.row][i] = ' '
	}
}

// String is what the screen shows, without blanks at the ends. The cursor stands as "█"
// before the character it is on.
func (s *Screen) String() string {
	var lines []string
	for i, cells := range s.cells {
		var line strings.Builder
		for j, r := range cells {
			if i == s.row && j == min(s.column, s.columns-1) {
				line.WriteRune('█')
			}
			if r != 0 {
				line.WriteRune(r)
			}
		}
		lines = append(lines, strings.TrimRight(line.String(), " "))
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n") + "\n"
}
