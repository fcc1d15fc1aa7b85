// Package tac is the applets tac and rev.
package tac

import (
	"bytes"
	"io"
	"slices"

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
	return c.EachLine(files, '\n', func(line []byte) error {
		text, _, found := bytes.Cut(line, []byte{'\n'})
		runes := []rune(string(text))
		slices.Reverse(runes)
		if found {
			runes = append(runes, '\n')
		}
		_, err := c.Out.WriteString(string(runes))
		return err
	})
}
