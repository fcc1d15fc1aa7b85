// Package chars counts and finds the characters of strings for the shell and awk, whose scripts go through a text with
// ${s:i:1} and substr(s, i, 1). Each of those would decode the text from its start. A byte that is not UTF-8 is one character.
package chars

import (
	"unicode/utf8"
	"unsafe"
)

// minSize is the length from which a string is remembered.
const minSize = 256

// A Cursor remembers what it has found out about the latest long strings. It is for one goroutine.
type Cursor struct {
	marks   [4]mark // the latest first
	decoded int     // bytes, for a test of the cost
}

type mark struct {
	text          string
	count         int // of the characters in text; 0 until it is needed
	index, offset int // of one character
}

// on returns the mark of a long string.
func (c *Cursor) on(s string) *mark {
	at := len(c.marks) - 1
	found := mark{text: s}
	for i := range c.marks {
		m := &c.marks[i]
		if len(m.text) == len(s) && unsafe.StringData(m.text) == unsafe.StringData(s) {
			at, found = i, *m
			break
		}
		if found.count == 0 {
			found.count = m.countOf(s)
		}
	}
	copy(c.marks[1:at+1], c.marks[:at])
	c.marks[0] = found
	return &c.marks[0]
}

// countOf returns the number of characters of s, if s is the marked text with a little more or less at one end. Otherwise it returns 0.
// Scripts get such strings from s = s x and s = substr(s, 2).
func (m *mark) countOf(s string) int {
	long, short, sign := s, m.text, 1
	if len(long) < len(short) {
		long, short, sign = short, long, -1
	}
	extra := len(long) - len(short)
	if m.count == 0 || extra == 0 || extra > len(s) {
		return 0
	}
	switch unsafe.StringData(short) {
	case unsafe.StringData(long):
		if utf8.RuneStart(long[len(short)]) {
			return m.count + sign*utf8.RuneCountInString(long[len(short):])
		}
	case unsafe.StringData(long[extra:]):
		if utf8.RuneStart(long[extra]) {
			return m.count + sign*utf8.RuneCountInString(long[:extra])
		}
	}
	return 0
}

// Count returns the number of characters, and is fast for ASCII.
func Count(s string) int {
	if isASCII(s) {
		return len(s)
	}
	return utf8.RuneCountInString(s)
}

func isASCII(s string) bool {
	var bits byte
	for ; len(s) >= 8; s = s[8:] {
		bits |= s[0] | s[1] | s[2] | s[3] | s[4] | s[5] | s[6] | s[7]
	}
	for i := range len(s) {
		bits |= s[i]
	}
	return bits < utf8.RuneSelf
}

// Count returns the number of characters.
func (c *Cursor) Count(s string) int {
	if len(s) < minSize {
		return Count(s)
	}
	m := c.on(s)
	c.count(m)
	return m.count
}

func (c *Cursor) count(m *mark) {
	if m.count == 0 {
		m.count = utf8.RuneCountInString(m.text)
		c.decoded += len(m.text)
	}
}

// Slice returns at most count characters from an index on. A negative index or count is 0.
func (c *Cursor) Slice(s string, index, count int) string {
	index, count = max(index, 0), max(count, 0)
	m := &mark{text: s}
	if len(s) >= minSize {
		m = c.on(s)
	} else if isASCII(s) {
		m.count = len(s)
	}
	if isFar := max(index-m.index, m.index-index) > max(minSize, len(s)/16); isFar {
		c.count(m)
	}
	if m.count == len(s) { // each character is one byte
		rest := s[min(index, len(s)):]
		return rest[:min(count, len(rest))]
	}
	if index < m.index-index {
		m.index, m.offset = 0, 0
	}
	before := m.offset
	for ; m.index > index; m.index-- {
		_, size := utf8.DecodeLastRuneInString(s[:m.offset])
		m.offset -= size
	}
	for ; m.index < index && m.offset < len(s); m.index++ {
		_, size := utf8.DecodeRuneInString(s[m.offset:])
		m.offset += size
	}
	c.decoded += max(m.offset-before, before-m.offset)
	rest := s[m.offset:]
	if count >= len(rest) {
		return rest
	}
	for end := range rest {
		if count == 0 {
			return rest[:end]
		}
		count--
	}
	return rest
}
