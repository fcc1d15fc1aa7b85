// Package nl is the applet nl.
package nl

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// Main prints lines with their numbers.
func Main(c *cli.Call) error {
	style, format, separator := "t", "rn", "\t"
	start, step, width := 1, 1, 6
	o := c.Options("[FILE...]", "nl -ba script.sh")
	o.Value(&style, 'b', "body-numbering", "STYLE", "number a: all lines, t: those with text, n: none, pPATTERN: those that match")
	o.Value(&start, 'v', "starting-line-number", "N", "start at N")
	o.Value(&step, 'i', "line-increment", "N", "increment by N")
	o.Value(&separator, 's', "number-separator", "TEXT", "print TEXT after the number")
	o.Value(&width, 'w', "number-width", "N", "make numbers N wide")
	o.Func(func(text string) error {
		if format = text; !strings.Contains(" ln rn rz ", " "+text+" ") {
			return errors.New("expected ln (left), rn (right) or rz (right, with zeros)")
		}
		return nil
	}, 'n', "number-format", "FORMAT", "print numbers ln: left, rn: right, rz: right with zeros")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if width < 1 || width > 1_000_000 {
		return cli.Usagef("invalid width %d: expected 1 to 1000000", width)
	}
	wanted, err := chooser(style)
	if err != nil {
		return err
	}
	verb := map[string]string{"ln": "%-*d%s", "rn": "%*d%s", "rz": "%0*d%s"}[format]
	return c.EachLine(files, '\n', func(line []byte) error {
		line = bytes.TrimSuffix(line, []byte{'\n'})
		if wanted(line) {
			fmt.Fprintf(c.Out, verb, width, start, separator)
			start += step
		} else {
			c.Out.WriteString(strings.Repeat(" ", width+len(separator)))
		}
		c.Out.Write(line)
		return c.Out.WriteByte('\n')
	})
}

func chooser(style string) (func(line []byte) bool, error) {
	switch {
	case style == "a":
		return func([]byte) bool { return true }, nil
	case style == "t":
		return func(line []byte) bool { return len(line) > 0 }, nil
	case style == "n":
		return func([]byte) bool { return false }, nil
	case strings.HasPrefix(style, "p"):
		re, err := posixre.Compile(style[1:], 0)
		if err != nil {
			return nil, err
		}
		return re.Match, nil
	}
	return nil, cli.Usagef("invalid numbering style %q: expected a, t, n or pPATTERN", style)
}
