// Package screen lets a small tool draw full screens of text and read single keys: top
// and watch use it. It knows no more than every terminal since the VT100 does. An editor
// or a pager wants tcell instead.
package screen

import (
	"bytes"
	"io"
	"strings"
)

// Keys that are no letters.
const (
	None      = 0 // the time was up
	Interrupt = 3 // Control and C, or the terminal is gone
	Enter     = '\r'
	Escape    = 0x1b
	Backspace = 0x7f
)

// Control sequences (ECMA-48, and the VT100's for the cursor).
const (
	Home       = "\x1b[H"
	ClearRest  = "\x1b[J" // of the screen
	ClearLine  = "\x1b[K" // from the cursor
	ClearAll   = "\x1b[2J"
	ClearSaved = "\x1b[3J" // lines that scrolled away
	Reverse    = "\x1b[7m"
	Plain      = "\x1b[m"
	Reset      = "\x1bc"
	enter      = "\x1b[?1049h\x1b[?25l" // a second screen, without a cursor
	leave      = "\x1b[?25h\x1b[?1049l"
)

// Draw replaces what is on the screen by text, cut to its size. Nothing flickers, because
// every place is written once.
func Draw(w io.Writer, text string, width, height int) error {
	var out bytes.Buffer
	out.WriteString(Home)
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for i, line := range lines[:min(len(lines), height)] {
		if i > 0 {
			out.WriteString("\r\n")
		}
		out.WriteString(Cut(line, width))
		out.WriteString(Plain + ClearLine)
	}
	out.WriteString(ClearRest)
	_, err := w.Write(out.Bytes())
	return err
}

// Cut returns the start of a line that fills at most width columns. Control sequences
// fill none.
func Cut(line string, width int) string {
	column, inSequence := 0, false
	for i, r := range line {
		switch {
		case r == '\x1b':
			inSequence = true
		case inSequence:
			inSequence = r == '[' || r == ';' || r >= '0' && r <= '9'
		case column == width:
			return line[:i]
		default:
			column++
		}
	}
	return line
}

// Printable keeps text that others chose on one line, and a terminal from obeying it.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return '?'
		}
		return r
	}, s)
}
