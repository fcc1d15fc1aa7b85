// Package split is the applet split.
package split

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Main splits a file into pieces.
func Main(c *cli.Call) error {
	s := splitter{call: c, count: 1000, separator: '\n', names: names{prefix: "x", digits: "abcdefghijklmnopqrstuvwxyz"}}
	operands, err := s.options().Parse()
	if err != nil {
		return err
	}
	if len(operands) > 2 {
		return cli.Usagef("extra operand %q: expected one file and one prefix", operands[2])
	}
	if len(operands) == 2 {
		s.names.prefix = operands[1]
	}
	in := os.Stdin
	if len(operands) > 0 && operands[0] != "-" {
		if in, err = os.Open(operands[0]); err != nil {
			return cli.Cannot("open", operands[0], err)
		}
	}
	return errors.Join(s.split(in), in.Close())
}

func (s *splitter) options() *cli.Options {
	by := func(mode rune) func(string) error {
		return func(text string) error {
			if s.mode != 0 && s.mode != mode {
				return errors.New("only one of -l, -b, -C and -n is allowed")
			}
			if mode == 'n' {
				text, s.wholeLines = strings.CutPrefix(text, "l/")
			}
			n, err := size.Parse(text)
			if s.mode, s.count = mode, int64(n); err != nil || s.count <= 0 {
				return errors.New("expected a positive number")
			}
			return nil
		}
	}
	numbered := func(digits string) func(string) error {
		return func(from string) (err error) {
			if s.names.digits = digits; from != "" {
				s.names.fixed = true
				s.names.index, err = strconv.ParseUint(from, len(digits), 63)
			}
			return err
		}
	}
	o := s.call.Options("[FILE [PREFIX]]", "split -b 100M -d backup.tar backup.tar.")
	o.Func(by('l'), 'l', "lines", "N", "lines per piece (default: 1000)")
	o.Number(by('l'), "lines per piece")
	o.Func(by('b'), 'b', "bytes", "SIZE", "bytes per piece")
	o.Func(by('C'), 'C', "line-bytes", "SIZE", "as many whole lines as fit in SIZE")
	o.Func(by('n'), 'n', "number", "N|l/N", "make N pieces; with l/, of whole lines")
	o.Value(&s.names.width, 'a', "suffix-length", "N", "suffix length (default: 2, growing as needed)")
	o.Func(numbered("0123456789"), 'd', "", "", "decimal suffixes")
	o.Func(numbered("0123456789"), 0, "numeric-suffixes", "[FROM]", "the same, starting at FROM")
	o.Func(numbered("0123456789abcdef"), 'x', "", "", "hexadecimal suffixes")
	o.Func(numbered("0123456789abcdef"), 0, "hex-suffixes", "[FROM]", "the same, starting at FROM")
	o.Value(&s.names.extension, 0, "additional-suffix", "TEXT", "append TEXT to each name")
	o.Func(func(text string) error {
		if text = strings.Replace(text, `\0`, "\x00", 1); len(text) != 1 {
			return errors.New("expected one byte")
		}
		s.separator = text[0]
		return nil
	}, 't', "separator", "CHAR", `line terminator; \0 is NUL`)
	o.Flag(&s.noEmpty, 'e', "elide-empty-files", "with -n, create no empty pieces")
	o.Flag(&s.verbose, 0, "verbose", "print the name of each piece")
	return o
}

// names generates the names of the pieces, which sort in the order of their creation.
type names struct {
	prefix, digits, extension string
	width                     uint8
	fixed                     bool
	index                     uint64
}

func (n *names) suffix(index uint64) (text string, fits bool) {
	for base := uint64(len(n.digits)); len(text) < int(n.width); index /= base {
		text = string(n.digits[index%base]) + text
	}
	return text, index == 0
}

// settle chooses the width for a number of pieces, which is 0 if unknown.
func (n *names) settle(pieces uint64) {
	if n.fixed = n.fixed || n.width > 0 || pieces > 0; n.width > 0 {
		return
	}
	for n.width = 2; pieces > 0; n.width++ {
		if _, fits := n.suffix(n.index + pieces - 1); fits {
			break
		}
	}
}

func (n *names) next() (string, error) {
	suffix, fits := n.suffix(n.index)
	if !fits {
		return "", errors.New("cannot name another piece: the suffixes are exhausted; use a larger -a")
	}
	if !n.fixed && suffix[0] == n.digits[len(n.digits)-1] { // after xyz comes xzaaa
		n.prefix, n.width, n.index = n.prefix+suffix[:1], n.width+1, 0
		return n.next()
	}
	n.index++
	return n.prefix + suffix + n.extension, nil
}
