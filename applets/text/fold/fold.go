// Package fold is the applet fold.
package fold

import (
	"bytes"
	"io"
	"unicode/utf8"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main breaks long lines.
func Main(c *cli.Call) error {
	width := 80
	var inBytes, atBlanks bool
	o := c.Options("[FILE...]", "fold -s -w 72 README")
	o.Value(&width, 'w', "width", "N", "wrap lines at N columns")
	o.Flag(&atBlanks, 's', "spaces", "wrap at spaces where possible")
	o.Flag(&inBytes, 'b', "bytes", "count bytes, not columns")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if width < 1 {
		return cli.Usagef("invalid width %d", width)
	}
	var line []byte // what is not printed yet
	wrap := func(piece []byte, isLast bool) error {
		line = append(line, piece...)
		rest := line
		for n := fitting(rest, width, inBytes); n < len(rest); n = fitting(rest, width, inBytes) {
			if i := bytes.LastIndexAny(rest[:n], " \t"); atBlanks && i >= 0 {
				n = i + 1
			}
			c.Out.Write(rest[:n])
			c.Out.WriteByte('\n')
			rest = rest[n:]
		}
		if !isLast {
			line = append(line[:0], rest...)
			return nil
		}
		_, err := c.Out.Write(rest)
		line = line[:0]
		return err
	}
	return c.EachInput(files, func(_ string, r io.Reader) error { return stream.Pieces(c.Live(r), '\n', wrap) })
}

// fitting is how much of the line fits into so many columns, at least one character.
func fitting(line []byte, width int, inBytes bool) int {
	column := 0
	for at := 0; at < len(line); {
		r, size := utf8.DecodeRune(line[at:])
		switch {
		case inBytes:
			column, size = column+1, 1
		case r == '\t':
			column += 8 - column%8
		case r == '\b':
			column = max(0, column-1)
		case r == '\r':
			column = 0
		default:
			column++
		}
		if column > width && at > 0 && line[at] != '\n' {
			return at
		}
		at += size
	}
	return len(line)
}
