// Package order compares lines of text as sort does: by keys that are fields of a line,
// as text, numbers, sizes, months or versions. The applet sort uses it.
package order

import (
	"bytes"
)

// An Order says which of two lines comes first.
type Order struct {
	Keys      []Key // in the order of their weight; without any, the line is the key
	Rules     Rules // for the keys that have none of their own
	Separator int   // the byte that ends a field, or -1: fields begin with blanks
	Reverse   bool  // the order of lines that all keys hold for equal is turned, too
	Last      bool  // such lines are compared byte by byte

	// Compare keeps these, and so allocates nothing.
	pair     [2][]byte
	pairKeys table
}

// Rules say how the text of a key is compared.
type Rules struct {
	Kind       Kind
	Reverse    bool
	Fold       bool // lower case is upper case
	Dictionary bool // only letters, digits and blanks count
	Printable  bool // only printable characters count
	SkipStart  bool // blanks before the key's start do not count
	SkipEnd    bool // the same for its end
}

// Kind is what a key's text means.
type Kind int

// The kinds of keys.
const (
	Text    Kind = iota
	Number       // -12.5, as exact as it is long
	Float        // 1.5e9
	Size         // 4K, 2M as du -h prints them
	Month        // Jan, Feb
	Version      // 1.9 is before 1.10
)

// A Key is a part of a line. Fields and characters count from 1.
type Key struct {
	Field, Char       int
	EndField, EndChar int // EndField is 0 for the end of the line; EndChar is 0 for that of the field
	Rules             Rules
}

// Compare returns a number below 0 when a comes before b, above 0 when b comes before a.
func (o *Order) Compare(a, b []byte) int {
	o.pair = [2][]byte{a, b}
	o.pairKeys = o.tabulate(o.pair[:], o.pairKeys)
	return o.pairKeys.compare(0, 1)
}

// part cuts a key out of a line.
func (o *Order) part(k *Key, rules Rules, line []byte) []byte {
	start := o.skipFields(line, k.Field-1, true)
	if rules.SkipStart {
		start += blanks(line[start:])
	}
	start = min(start+k.Char-1, len(line))
	if k.EndField == 0 {
		return line[start:]
	}
	var end int
	if k.EndChar == 0 {
		end = o.skipFields(line, k.EndField, false)
	} else {
		end = o.skipFields(line, k.EndField-1, true)
		if rules.SkipEnd {
			end += blanks(line[end:])
		}
		end = min(end+k.EndChar, len(line))
	}
	return line[start:max(start, end)]
}

// skipFields returns where the field behind n others begins, or where the last of the n
// ends when the separator is not to be skipped.
func (o *Order) skipFields(line []byte, n int, separator bool) int {
	at := 0
	for ; n > 0 && at < len(line); n-- {
		if o.Separator < 0 {
			at += blanks(line[at:])
			for at < len(line) && !blank(line[at]) {
				at++
			}
			continue
		}
		i := bytes.IndexByte(line[at:], byte(o.Separator))
		if i < 0 {
			return len(line)
		}
		if at += i; n > 1 || separator {
			at++
		}
	}
	return at
}

func blank(b byte) bool { return b == ' ' || b == '\t' || b == '\n' }

func blanks(text []byte) int {
	n := 0
	for n < len(text) && blank(text[n]) {
		n++
	}
	return n
}
