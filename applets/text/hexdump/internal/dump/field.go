package dump

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// A Field is how the bytes of a line are printed, Size of them together.
type Field struct {
	Size  int
	Width int // of each, with the blanks before it
	Text  func(data []byte) string
}

// Number prints little-endian numbers in base 8, 10 or 16, or with sign in base -10.
func Number(size, base, width int) Field {
	return Field{size, width, func(data []byte) string {
		var whole [8]byte
		copy(whole[:], data)
		n := binary.LittleEndian.Uint64(whole[:])
		switch base {
		case 8:
			return fmt.Sprintf("%0*o", (size*8+2)/3, n)
		case 16:
			return fmt.Sprintf("%0*x", size*2, n)
		case -10:
			unused := 64 - 8*size
			return fmt.Sprint(int64(n<<unused) >> unused)
		}
		return fmt.Sprint(n)
	}}
}

// Char prints characters, and what cannot be seen as \n or in octal.
func Char() Field {
	return Field{1, 4, func(data []byte) string {
		b := data[0]
		if i := strings.IndexByte("\x00\a\b\f\n\r\t\v", b); i >= 0 {
			return `\` + `0abfnrtv`[i:i+1]
		}
		if b < ' ' || b > '~' {
			return fmt.Sprintf("%03o", b)
		}
		return string(rune(b))
	}}
}

// Name prints characters, and control characters by their names in ASCII.
func Name() Field {
	names := strings.Fields("nul soh stx etx eot enq ack bel bs ht nl vt ff cr so si dle dc1 dc2 dc3 dc4 nak syn etb can em sub esc fs gs rs us sp")
	return Field{1, 4, func(data []byte) string {
		switch b := data[0] & 0x7f; {
		case int(b) < len(names):
			return names[b]
		case b == 0x7f:
			return "del"
		default:
			return string(rune(b))
		}
	}}
}

// Printer returns a function that prints data; a last number that is cut short is filled with zeros.
func (f Field) Printer() func(data []byte) string {
	var known []string // the texts of all short values that have occurred
	if f.Size <= 2 {
		known = make([]string, 1<<(8*f.Size))
	}
	padded := func(field []byte) string { return fmt.Sprintf("%*s", f.Width, f.Text(field)) }
	var line []byte
	return func(data []byte) string {
		line = line[:0]
		if f.Size == 1 {
			for i, b := range data {
				if known[b] == "" {
					known[b] = padded(data[i : i+1])
				}
				line = append(line, known[b]...)
			}
			return string(line)
		}
		for field := range slices.Chunk(data, f.Size) {
			if known == nil || len(field) < f.Size {
				line = append(line, padded(field)...)
				continue
			}
			value := binary.LittleEndian.Uint16(field)
			if known[value] == "" {
				known[value] = padded(field)
			}
			line = append(line, known[value]...)
		}
		return string(line)
	}
}
