// Package chars counts and finds the characters of strings for the shell and awk, whose scripts go through a text with
// ${s:i:1} and substr(s, i, 1). Each of those would decode the text from its start. A byte that is not UTF-8 is one character.
package chars

import (
	"unicode/utf8"
	"unsafe"
)

// minSize is the length from which a string is remembered.
const minSize = 256

// A Cursor remembers a place in the latest long string. It is for one goroutine.
type Cursor struct {
	text          string
	count         int // of the characters in text; 0 until it is needed
	index, offset int // of one character
}

// on returns the cursor for a string. A short string does not displace the remembered one.
func (c *Cursor) on(s string, short *Cursor) *Cursor {
	if len(s) < minSize {
		c = short
	}
	if len(s) != len(c.text) || unsafe.StringData(s) != unsafe.StringData(c.text) {
		*c = Cursor{text: s}
	}
	return c
}

// Count returns the number of characters.
func (c *Cursor) Count(s string) int {
	c = c.on(s, &Cursor{})
	if c.count == 0 {
		c.count = utf8.RuneCountInString(s)
	}
	return c.count
}

// Slice returns at most count characters from an index on. A negative index or count is 0.
func (c *Cursor) Slice(s string, index, count int) string {
	c = c.on(s, &Cursor{})
	index = max(index, 0)
	if index < c.index-index {
		c.index, c.offset = 0, 0
	}
	for ; c.index > index; c.index-- {
		_, size := utf8.DecodeLastRuneInString(s[:c.offset])
		c.offset -= size
	}
	for ; c.index < index && c.offset < len(s); c.index++ {
		_, size := utf8.DecodeRuneInString(s[c.offset:])
		c.offset += size
	}
	rest := s[c.offset:]
	if count >= len(rest) {
		return rest
	}
	for end := range rest {
		if count <= 0 {
			return rest[:end]
		}
		count--
	}
	return rest
}
