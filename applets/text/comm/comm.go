// Package comm is the applet comm.
package comm

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type comparison struct {
	hidden         [3]bool
	delimiter      string
	end            byte
	total          bool
	check, noCheck bool
}

// Main compares two sorted files line by line.
func Main(c *cli.Call) error {
	k := comparison{delimiter: "\t", end: '\n'}
	o := c.Options("FILE1 FILE2", "comm -13 before.txt after.txt")
	o.Flag(&k.hidden[0], '1', "", "omit lines that are only in FILE1")
	o.Flag(&k.hidden[1], '2', "", "omit lines that are only in FILE2")
	o.Flag(&k.hidden[2], '3', "", "omit lines that are in both")
	o.Flag(&k.check, 0, "check-order", "stop at the first line that is out of order")
	o.Flag(&k.noCheck, 0, "nocheck-order", "do not check the order")
	o.Value(&k.delimiter, 0, "output-delimiter", "TEXT", "column separator (default: tab)")
	o.Flag(&k.total, 0, "total", "print a summary")
	o.Func(func(string) error { k.end = 0; return nil }, 'z', "zero-terminated", "", "lines end in NUL")
	names, err := o.Parse()
	if err != nil {
		return err
	}
	if len(names) != 2 {
		return cli.Usagef("expected two files, got %d", len(names))
	}
	k.delimiter = cmp.Or(k.delimiter, "\x00")
	var inputs [2]input
	for i, name := range names {
		r := c.In
		if name != "-" {
			if r, err = os.Open(name); err != nil { // open until the process exits
				return cli.Cannot("open", name, err)
			}
		}
		inputs[i] = input{name: name, reader: bufio.NewReader(r)}
		if _, err := inputs[i].advance(k.end); err != nil {
			return err
		}
	}
	return k.merge(c, &inputs[0], &inputs[1])
}

type input struct {
	name, line   string
	reader       *bufio.Reader
	done, warned bool
}

func (in *input) advance(end byte) (sorted bool, err error) {
	line, err := in.reader.ReadString(end)
	if err != nil && err != io.EOF {
		return false, cli.Cannot("read", in.name, err)
	}
	previous := in.line
	in.line, in.done = strings.TrimSuffix(line, string(end)), line == ""
	return in.done || previous <= in.line, nil
}

func (k comparison) merge(c *cli.Call, a, b *input) error {
	var counts [3]int
	sources := [3][]*input{{a}, {b}, {a, b}}
	for !a.done || !b.done {
		column := 2
		if b.done || !a.done && a.line < b.line {
			column = 0
		} else if a.done || b.line < a.line {
			column = 1
		}
		counts[column]++
		if _, err := c.Out.WriteString(k.format(column, sources[column][0].line)); err != nil {
			return err
		}
		for _, in := range sources[column] {
			switch sorted, err := in.advance(k.end); {
			case err != nil:
				return err
			case sorted || k.noCheck || in.warned:
			case k.check:
				return cli.Cannot("compare", in.name, errUnsorted)
			case counts[0]+counts[1] > 0: // order does not matter while all lines pair up
				in.warned = true
				c.Warn(cli.Cannot("compare", in.name, errUnsorted))
			}
		}
	}
	if !k.total {
		return nil
	}
	_, err := fmt.Fprint(c.Out, counts[0], k.delimiter, counts[1], k.delimiter, counts[2], k.delimiter, "total", string(k.end))
	return err
}

var errUnsorted = errors.New("it is not sorted")

func (k comparison) format(column int, line string) string {
	if k.hidden[column] {
		return ""
	}
	for _, hidden := range k.hidden[:column] {
		if !hidden {
			line = k.delimiter + line
		}
	}
	return line + string(k.end)
}
