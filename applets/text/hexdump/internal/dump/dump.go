// Package dump prints bytes as numbers and characters, so that people can look at them.
// The applets hexdump, od and xxd are its faces.
package dump

import (
	"bufio"
	"bytes"
	"io"
)

// A Dump prints lines of Width bytes.
type Dump struct {
	Width   int
	Squeeze bool                                   // print a * for lines that are like the one before
	Line    func(offset int64, data []byte) string // without the newline; the last may be short
}

// Run prints what r holds, which begins at offset, and returns where it ends.
func (d *Dump) Run(w *bufio.Writer, r io.Reader, offset int64) (int64, error) {
	line, last := make([]byte, d.Width), []byte(nil)
	starred := false
	r = bufio.NewReaderSize(r, 64<<10)
	for {
		n, err := io.ReadFull(r, line)
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return offset, err
		}
		if n == 0 {
			return offset, nil
		}
		if d.Squeeze && n == d.Width && bytes.Equal(line, last) {
			if !starred {
				w.WriteString("*\n")
			}
			starred = true
		} else {
			w.WriteString(d.Line(offset, line[:n]))
			w.WriteByte('\n')
			last, starred = append(last[:0], line[:n]...), false
		}
		offset += int64(n)
	}
}

// Printable gives the characters of data, and a full stop for what is none.
func Printable(data []byte) string {
	text := make([]byte, len(data))
	for i, b := range data {
		if text[i] = b; b < ' ' || b > '~' {
			text[i] = '.'
		}
	}
	return string(text)
}
