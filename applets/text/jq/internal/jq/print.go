package jq

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/itchyny/gojq"
)

// A Printer prints values as jq does.
type Printer struct {
	Order   *Order
	Indent  string // of each level; "" prints all on one line
	Compact bool
	Sorted  bool // keys in the order of the alphabet
	Color   bool
	ASCII   bool // other characters are written as \u00e9
}

// The colours of jq 1.7.
const (
	colorNull    = "1;30"
	colorPlain   = "0;39"
	colorString  = "0;32"
	colorBracket = "1;39"
	colorKey     = "34;1"
)

// Print writes a value without a newline behind it.
func (p *Printer) Print(w *bufio.Writer, value any) { p.print(w, value, "\n") }

// print writes a value; line begins a new line at the level of the value.
func (p *Printer) print(w *bufio.Writer, value any, line string) {
	inner := line + p.Indent
	switch value := value.(type) {
	case []any:
		p.paint(w, colorBracket, "[")
		for i, item := range value {
			if i > 0 {
				p.paint(w, colorBracket, ",")
			}
			p.newLine(w, inner)
			p.print(w, item, inner)
		}
		if len(value) > 0 {
			p.newLine(w, line)
		}
		p.paint(w, colorBracket, "]")
	case map[string]any:
		keys := p.Order.Keys(value)
		if p.Sorted {
			keys = slices.Sorted(slices.Values(keys))
		}
		p.paint(w, colorBracket, "{")
		for i, key := range keys {
			if i > 0 {
				p.paint(w, colorBracket, ",")
			}
			p.newLine(w, inner)
			p.paint(w, colorKey, p.scalar(key))
			p.paint(w, colorBracket, ":")
			if !p.Compact {
				w.WriteByte(' ')
			}
			p.print(w, value[key], inner)
		}
		if len(value) > 0 {
			p.newLine(w, line)
		}
		p.paint(w, colorBracket, "}")
	case string:
		p.paint(w, colorString, p.scalar(value))
	case nil:
		p.paint(w, colorNull, "null")
	default:
		p.paint(w, colorPlain, p.scalar(value))
	}
}

func (p *Printer) newLine(w *bufio.Writer, line string) {
	if !p.Compact {
		w.WriteString(line)
	}
}

func (p *Printer) paint(w *bufio.Writer, color, text string) {
	if p.Color {
		text = "\x1b[" + color + "m" + text + "\x1b[0m"
	}
	w.WriteString(text)
}

func (p *Printer) scalar(value any) string {
	text, err := gojq.Marshal(value)
	if err != nil {
		return "null"
	}
	if p.ASCII {
		return Escape(string(text))
	}
	return string(text)
}

// Escape writes all but ASCII as \u00e9.
func Escape(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r < utf8.RuneSelf {
			b.WriteRune(r)
			continue
		}
		if high, low := utf16.EncodeRune(r); high != utf8.RuneError {
			fmt.Fprintf(&b, `\u%04x`, high)
			r = low
		}
		fmt.Fprintf(&b, `\u%04x`, r)
	}
	return b.String()
}
