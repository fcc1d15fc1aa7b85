// Package shuf is the applet shuf.
package shuf

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type options struct {
	count              uint64
	span, output       string
	echo, repeat, zero bool
}

// A deck has the lines to draw from. Those of a range are not in memory.
type deck struct {
	size  uint64
	line  func(uint64) string
	lines []string // if they are in memory
}

// Main prints lines in random order.
func Main(c *cli.Call) error {
	s := options{count: math.MaxUint64}
	o := c.Options("[FILE]", "shuf -n 1 hosts\nshuf -i 1024-65535 -n 1")
	o.Value(&s.count, 'n', "head-count", "N", "print at most N lines")
	o.Value(&s.span, 'i', "input-range", "LOW-HIGH", "take these numbers as the lines")
	o.Flag(&s.echo, 'e', "echo", "take the operands as the lines")
	o.Flag(&s.repeat, 'r', "repeat", "allow a line to be chosen again")
	o.Value(&s.output, 'o', "output", "FILE", "write to FILE, which may be the input")
	o.Flag(&s.zero, 'z', "zero-terminated", "lines end in NUL")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	d, err := s.read(c, operands)
	if err != nil {
		return err
	}
	if s.repeat && d.size == 0 && s.count > 0 {
		return errors.New("cannot repeat lines: the input has none")
	}
	if s.output == "" {
		return s.deal(c.Out, d)
	}
	file, err := os.Create(s.output)
	if err != nil {
		return cli.Cannot("create", s.output, err)
	}
	out := bufio.NewWriter(file)
	err = s.deal(out, d)
	return cmp.Or(err, out.Flush(), file.Close())
}

func (s options) end() string {
	if s.zero {
		return "\x00"
	}
	return "\n"
}

func (s options) read(c *cli.Call, operands []string) (deck, error) {
	switch {
	case s.span != "" && (s.echo || len(operands) > 0):
		return deck{}, cli.Usagef("cannot combine -i with -e or a file")
	case s.span != "":
		return numbers(s.span)
	case s.echo:
		return deckOf(operands), nil
	case len(operands) > 1:
		return deck{}, cli.Usagef("expected at most one file")
	case len(operands) == 0 || operands[0] == "-":
		return s.sample(c, "standard input", c.In)
	}
	file, err := os.Open(operands[0])
	if err != nil {
		return deck{}, cli.Cannot("read", operands[0], err)
	}
	defer func() { _ = file.Close() }() // it was only read
	return s.sample(c, operands[0], file)
}

// sample keeps only as many lines as will be printed, and each with the same probability (reservoir sampling).
func (s options) sample(c *cli.Call, name string, in io.Reader) (deck, error) {
	if s.count == 0 { // the input may have no end
		return deck{}, nil
	}
	var lines []string
	var seen uint64
	err := c.Lines(in, s.end()[0], func(line []byte) error {
		line = bytes.TrimSuffix(line, []byte(s.end()))
		seen++
		if s.repeat || seen <= s.count {
			lines = append(lines, string(line))
		} else if position := rand.Uint64N(seen); position < s.count {
			lines[position] = string(line)
		}
		return nil
	})
	if err != nil {
		return deck{}, cli.Cannot("read", name, err)
	}
	return deckOf(lines), nil
}

func deckOf(lines []string) deck {
	return deck{uint64(len(lines)), func(i uint64) string { return lines[i] }, lines}
}

func numbers(span string) (deck, error) {
	from, to, _ := strings.Cut(span, "-")
	low, lowErr := strconv.ParseUint(from, 10, 63)
	high, highErr := strconv.ParseUint(to, 10, 63)
	if lowErr != nil || highErr != nil || low > high+1 {
		return deck{}, fmt.Errorf("invalid range %q: expected one such as 1-100", span)
	}
	return deck{high + 1 - low, func(i uint64) string { return strconv.FormatUint(low+i, 10) }, nil}, nil
}

// deal is the Fisher-Yates shuffle. For a range, it stores only the positions whose lines have moved.
func (s options) deal(out *bufio.Writer, d deck) error {
	moved := map[uint64]uint64{}
	at := func(position uint64) uint64 {
		if line, ok := moved[position]; ok {
			return line
		}
		return position
	}
	for left := s.count; left > 0 && d.size > 0; left-- {
		position := rand.Uint64N(d.size)
		_, _ = out.WriteString(d.line(at(position))) // an error stays for the next write
		if _, err := out.WriteString(s.end()); err != nil {
			return err
		}
		if !s.repeat && d.lines != nil {
			d.size--
			d.lines[position] = d.lines[d.size]
		} else if !s.repeat {
			d.size--
			moved[position] = at(d.size)
			delete(moved, d.size)
		}
	}
	return nil
}
