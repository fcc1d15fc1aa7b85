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
	merge  bool
	silent bool
	output string
	end    byte

	memory   int64    // the limit in bytes; 0 until the default is needed
	tempDirs []string // of -T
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
	if len(files) == 0 {
		files = []string{"-"}
	}
	// A sorter reads all before it writes, and keeps few files open.
	mayWriteToInput := opts.output != "" || opts.merge && slices.ContainsFunc(files, isStandardOutput)
	if opts.merge && !mayWriteToInput && len(files) <= maxMerged {
		return opts.mergeFiles(c, files)
	}
	s := &sorter{options: opts}
	defer s.close()
	if err := s.read(c, files); err != nil {
		return err
	}
	if opts.output == "" {
		err = s.write(c.Out)
	} else {
		err = s.writeFile(opts.output)
	}
	if err != nil {
		return cli.ExitWith(exitTrouble, err)
	}
	return nil
}

// isStandardOutput finds `sort -m a b >>a`, which would read its own output until the disk is full.
func isStandardOutput(name string) bool {
	if name == "-" {
		name = "/dev/stdin"
	}
	input, inputErr := os.Stat(name)
	output, outputErr := os.Stdout.Stat()
	return inputErr == nil && outputErr == nil && output.Mode().IsRegular() && os.SameFile(input, output)
}

// maxMerged bounds the files that -m reads at once.
const maxMerged = 256

// mergeFiles holds one line of each file.
func (o *options) mergeFiles(c *cli.Call, names []string) error {
	var sources []func() ([]byte, error)
	for i, name := range names {
		in := c.In
		if name != "-" {
			file, err := os.Open(name)
			if err != nil {
				return cli.ExitWith(exitTrouble, cli.Cannot("open", name, err))
			}
			defer func() { _ = file.Close() }() // it was only read
			in = file
		} else if slices.Index(names, name) < i {
			continue // two readers would tear its lines apart
		}
		sources = append(sources, linesOf(in, o.end, func(err error) error { return cli.Cannot("read", name, err) }))
	}
	if err := o.order.Merge(sources, o.unique, o.emitter(c.Out)); err != nil {
		return cli.ExitWith(exitTrouble, err)
	}
	return nil
}

// emitter returns a function that writes a line, and reports whether that has worked.
func (o *options) emitter(w *bufio.Writer) func(line []byte) bool {
	return func(line []byte) bool {
		_, _ = w.Write(line) // WriteByte repeats its error
		return w.WriteByte(o.end) == nil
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
