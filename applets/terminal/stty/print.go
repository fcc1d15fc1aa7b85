package stty

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sys/unix"
)

// lines joins words with blanks into lines that fit on the terminal, where GNU's break: a
// line may be one too long.
type lines struct {
	width int
	text  strings.Builder
	used  int
}

func (l *lines) add(word string) {
	if l.used > 0 && l.used+len(word) > l.width {
		l.end()
	}
	if l.used > 0 {
		l.text.WriteByte(' ')
		l.used++
	}
	l.text.WriteString(word)
	l.used += len(word)
}

func (l *lines) end() {
	if l.used > 0 {
		l.text.WriteByte('\n')
		l.used = 0
	}
}

func (t terminal) newLines() *lines {
	return &lines{width: cmp.Or(int(t.size().Col), 80)}
}

func (t terminal) printAll(w io.Writer) {
	l, size := t.newLines(), t.size()
	l.add(fmt.Sprintf("speed %d baud;", t.Ospeed))
	l.add(fmt.Sprintf("rows %d;", size.Row))
	l.add(fmt.Sprintf("columns %d;", size.Col))
	l.add(fmt.Sprintf("line = %d;", t.Line))
	l.end()
	for _, k := range keys() {
		l.add(k.name + " = " + keyName(t.Cc[k.index]) + ";")
	}
	l.add(fmt.Sprintf("min = %d;", t.Cc[unix.VMIN]))
	l.add(fmt.Sprintf("time = %d;", t.Cc[unix.VTIME]))
	l.end()
	for _, group := range modes() {
		for _, m := range group {
			if m.isOn(t.Termios) {
				l.add(m.name)
			} else if m.mask == 0 {
				l.add("-" + m.name)
			}
		}
		l.end()
	}
	io.WriteString(w, l.text.String())
}

// printChanged prints what is not sane.
func (t terminal) printChanged(w io.Writer) {
	l := t.newLines()
	l.add(fmt.Sprintf("speed %d baud;", t.Ospeed))
	l.add(fmt.Sprintf("line = %d;", t.Line))
	l.end()
	for _, k := range keys() {
		if t.Cc[k.index] != k.normal {
			l.add(k.name + " = " + keyName(t.Cc[k.index]) + ";")
		}
	}
	if t.Lflag&unix.ICANON == 0 {
		l.add(fmt.Sprintf("min = %d;", t.Cc[unix.VMIN]))
		l.add(fmt.Sprintf("time = %d;", t.Cc[unix.VTIME]))
	}
	l.end()
	for _, group := range modes() {
		for _, m := range group {
			isOn := m.isOn(t.Termios)
			switch {
			case m.state == on && !isOn && m.mask == 0:
				l.add("-" + m.name)
			case (m.state == off || m.state == kept) && isOn, m.mask != 0 && m.state == asIs && isOn && !strings.HasPrefix(m.name, "cs"):
				l.add(m.name)
			}
		}
		l.end()
	}
	io.WriteString(w, l.text.String())
}

func keyName(c uint8) string {
	switch {
	case c == 0:
		return "<undef>"
	case c < ' ':
		return "^" + string(rune(c|0x40))
	case c == 127:
		return "^?"
	case c > 127:
		return fmt.Sprintf("M-%s", keyName(c&0x7f))
	}
	return string(rune(c))
}
