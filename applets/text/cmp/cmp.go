// Package cmp is the applet cmp.
package cmp

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Exit codes of POSIX: 0 is no difference.
const (
	exitDiffers = 1
	exitTrouble = 2
)

// Main compares two files byte by byte.
func Main(c *cli.Call) error {
	c.WriteFailure = exitTrouble
	var silent, list bool
	limit, skip := "", ""
	o := c.Options("FILE FILE [SKIP [SKIP]]", "cmp a.img b.img && echo same")
	o.Flag(&silent, 's', "silent", "print nothing; only set the exit status")
	o.Flag(&list, 'l', "verbose", "print every byte that differs, in octal")
	o.Value(&limit, 'n', "bytes", "N", "compare at most N bytes")
	o.Value(&skip, 'i', "ignore-initial", "SKIP[:SKIP]", "skip the first bytes of both files, or of each")
	args, err := o.Parse()
	if err != nil {
		return err
	}
	if len(args) == 1 {
		args = append(args, "-")
	}
	if len(args) < 2 || len(args) > 4 {
		return cli.Usagef("expected two files, got %d", len(args))
	}
	skips := strings.SplitN(skip, ":", 2)
	if len(skips) == 1 {
		skips = append(skips, skip)
	}
	copy(skips, args[2:])
	most := ^uint64(0)
	if limit != "" {
		if most, err = size.Parse(limit); err != nil {
			return cli.Usagef("invalid byte limit: %w", err)
		}
	}
	var in [2]*bufio.Reader
	for i, name := range args[:2] {
		r, close, err := open(c, name, skips[i])
		if err != nil {
			return cli.ExitWith(exitTrouble, err)
		}
		defer close()
		in[i] = bufio.NewReaderSize(r, 64<<10)
	}
	width := digits(args[:2])
	differs := false
	for at, line := uint64(1), 1; at <= most; at++ {
		same, lines := skipSame(in[0], in[1], most-at)
		at, line = at+uint64(same), line+lines
		a, errA := in[0].ReadByte()
		b, errB := in[1].ReadByte()
		for i, err := range []error{errA, errB} {
			if err != nil && err != io.EOF {
				return cli.ExitWith(exitTrouble, cli.Cannot("read", args[i], err))
			}
		}
		if errA != nil && errB != nil {
			break
		}
		if errA != nil || errB != nil {
			short := args[0]
			if errB != nil {
				short = args[1]
			}
			if silent {
				return cli.Exit(exitDiffers)
			}
			return cli.ExitWith(exitDiffers, fmt.Errorf("%s ends after byte %d, line %d", short, at-1, line))
		}
		if a != b {
			differs = true
			switch {
			case silent:
			case list:
				fmt.Fprintf(c.Out, "%*d %3o %3o\n", width, at, a, b)
				continue
			default:
				fmt.Fprintf(c.Out, "%s %s differ: char %d, line %d\n", args[0], args[1], at, line)
			}
			return cli.Exit(exitDiffers)
		}
		if a == '\n' {
			line++
		}
	}
	if differs {
		return cli.Exit(exitDiffers)
	}
	return nil
}

// skipSame passes over the buffered bytes, up to a limit, that both readers have in common.
func skipSame(a, b *bufio.Reader, limit uint64) (count, lines int) {
	const step = 256
	size := int(min(uint64(min(a.Buffered(), b.Buffered())), limit))
	x, _ := a.Peek(size) // none of these calls can fail within the buffers
	y, _ := b.Peek(size)
	if size == 0 || x[0] != y[0] {
		return 0, 0
	}
	for count+step <= size && bytes.Equal(x[count:count+step], y[count:count+step]) {
		count += step
	}
	for count < size && x[count] == y[count] {
		count++
	}
	lines = bytes.Count(x[:count], []byte{'\n'})
	a.Discard(count)
	b.Discard(count)
	return count, lines
}

func open(c *cli.Call, name, skip string) (io.Reader, func() error, error) {
	r, close := c.In, func() error { return nil }
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, nil, cli.Cannot("open", name, err)
		}
		r, close = f, f.Close
	}
	if skip != "" {
		n, err := size.Parse(skip)
		if err != nil {
			return nil, nil, fmt.Errorf("invalid skip count: %w", err)
		}
		if _, err := io.CopyN(io.Discard, r, int64(n)); err != nil && err != io.EOF {
			return nil, nil, cli.Cannot("read", name, err)
		}
	}
	return r, close, nil
}

// digits is how long the offsets in the shorter of the files can be.
func digits(names []string) int {
	shortest := int64(math.MaxInt64)
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			shortest = min(shortest, info.Size())
		}
	}
	return len(strconv.FormatInt(shortest, 10))
}
