// Package sort is the applet sort.
package sort

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/corebox-os/corebox/applets/text/sort/internal/order"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// exitTrouble is for errors: 1 says that -c found lines out of order.
const exitTrouble = 2

type options struct {
	order  order.Order
	unique bool
	stable bool
	check  bool
	silent bool
	output string
	end    byte
}

// Main sorts lines.
func Main(c *cli.Call) error {
	c.WriteFailure = exitTrouble
	opts, files, err := readOptions(c)
	if err != nil {
		return err
	}
	if opts.check {
		return opts.checkOrder(c, files)
	}
	var lines [][]byte
	read := 0
	err = c.EachInput(files, func(_ string, r io.Reader) error {
		text, err := io.ReadAll(r)
		lines = slices.Grow(lines, bytes.Count(text, []byte{opts.end})+1)
		for len(text) > 0 {
			var line []byte
			line, text, _ = bytes.Cut(text, []byte{opts.end})
			lines = append(lines, line)
		}
		if err == nil {
			read++
		}
		return err
	})
	if err != nil {
		return err
	}
	if read < len(files) {
		return cli.Exit(exitTrouble) // half of the lines in order would be mistaken for all
	}
	lines = opts.order.Sort(lines, opts.unique)
	if opts.output == "" {
		opts.print(c.Out, lines)
		return nil
	}
	f, err := os.Create(opts.output)
	if err != nil {
		return cli.ExitWith(exitTrouble, cli.Cannot("create", opts.output, err))
	}
	w := bufio.NewWriter(f)
	opts.print(w, lines)
	if err := w.Flush(); err != nil {
		return cli.ExitWith(exitTrouble, cli.Cannot("write", opts.output, err))
	}
	if err := f.Close(); err != nil {
		return cli.ExitWith(exitTrouble, cli.Cannot("write", opts.output, err))
	}
	return nil
}

func (o *options) print(w *bufio.Writer, lines [][]byte) {
	for _, line := range lines {
		w.Write(line)
		w.WriteByte(o.end)
	}
}

// checkOrder finds the first line that is out of order.
func (o *options) checkOrder(c *cli.Call, files []string) error {
	if len(files) > 1 {
		return cli.Usagef("cannot check more than one file")
	}
	var last []byte
	number := 0
	var disorder error
	c.EachInput(files, func(name string, r io.Reader) error {
		return c.Lines(r, o.end, func(line []byte) error {
			line = bytes.TrimSuffix(line, []byte{o.end})
			number++
			if number > 1 {
				if result := o.order.Compare(last, line); disorder == nil && (result > 0 || result == 0 && o.unique) {
					disorder = fmt.Errorf("%s:%d: disorder: %s", name, number, line)
				}
			}
			last = append(last[:0], line...)
			return nil
		})
	})
	switch {
	case disorder == nil:
		return nil
	case o.silent:
		return cli.Exit(1)
	}
	return cli.ExitWith(1, disorder)
}
