// Package tac is the applets tac and rev.
package tac

import (
	"bytes"
	"io"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the lines of files, the last one first.
func Main(c *cli.Call) error {
	files, err := c.Options("[FILE...]", "tac /var/log/messages | less").Parse()
	if err != nil {
		return err
	}
	return c.EachInput(files, func(_ string, r io.Reader) error {
		text, err := io.ReadAll(r)
		for len(text) > 0 {
			start := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
			c.Out.Write(text[start:])
			text = text[:start]
		}
		return err
	})
}

// Rev prints lines with their characters in reverse.
func Rev(c *cli.Call) error {
	files, err := c.Options("[FILE...]", "echo drawer | rev").Parse()
	if err != nil {
		return err
	}
	var reversed []byte
	return c.EachLine(files, '\n', func(line []byte) error {
		reversed = append(reversed[:0], line...)
		text := bytes.TrimSuffix(line, []byte{'\n'})
		for at := 0; at < len(text); {
			_, size := utf8.DecodeRune(text[at:]) // a byte that is not UTF-8 stays as it is
			for i := range size {
				reversed[len(text)-at-size+i] = text[at+i]
			}
			at += size
		}
		_, err := c.Out.Write(reversed)
		return err
	})
}
