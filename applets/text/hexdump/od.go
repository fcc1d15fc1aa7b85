package hexdump

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/applets/text/hexdump/internal/dump"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A way of od to print a line; with text, what the bytes are as characters follows.
type way struct {
	dump.Field
	text bool
}

// Od prints files in the ways of POSIX's od.
func Od(c *cli.Call) error {
	var ways []way
	var all bool
	var length, skip string
	width, base := 16, "o"
	o := c.Options("[FILE...]", "od -An -tx1 -N16 /dev/urandom\nod -c notes.txt")
	o.Func(func(text string) error {
		if base = text; len(text) != 1 || !strings.Contains("doxn", text) {
			return errors.New("expected d, o, x or n")
		}
		return nil
	}, 'A', "address-radix", "BASE", "print offsets in BASE: d, o, x, or n for none")
	addWays := func(text string) error {
		more, err := parseWays(text)
		ways = append(ways, more...)
		return err
	}
	o.Func(addWays, 't', "format", "TYPE", "output type: a, c, or d, o, u, x with a size (x1, d4); a z suffix adds the characters")
	for _, short := range []struct {
		letter     rune
		same, help string
	}{
		{'a', "a", "named characters"}, {'b', "o1", "bytes in octal"}, {'c', "c", "characters"}, {'d', "u2", "two-byte units in decimal"},
		{'i', "d4", "four bytes in decimal"}, {'l', "d8", "eight bytes in decimal"}, {'o', "o2", "two-byte units in octal"},
		{'s', "d2", "two-byte units in signed decimal"}, {'x', "x2", "two-byte units in hexadecimal"},
	} {
		o.Func(func(string) error { return addWays(short.same) }, short.letter, "", "", short.help+", as -t "+short.same)
	}
	o.Value(&length, 'N', "read-bytes", "N", "print at most N bytes")
	o.Value(&skip, 'j', "skip-bytes", "N", "skip the first N bytes")
	o.Value(&width, 'w', "width", "N", "print N bytes a line")
	o.Flag(&all, 'v', "output-duplicates", "do not collapse repeated lines")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(ways) == 0 {
		ways = []way{{Field: dump.Number(2, 8, 7)}}
	}
	if width < 1 || width%8 != 0 && len(ways) > 1 {
		return cli.Usagef("invalid width %d", width)
	}
	align(ways)
	r, from, err := open(c, files, skip, length)
	if err != nil {
		return err
	}
	defer r.Close()
	printers := lists.Map(ways, way.Printer)
	var lines []byte
	d := dump.Dump{Width: width, Squeeze: !all, Line: func(at int64, data []byte) string {
		lines = appendAddress(lines[:0], at, base)
		indent := len(lines)
		for i, way := range ways {
			if i > 0 {
				lines = append(append(lines, '\n'), strings.Repeat(" ", indent)...)
			}
			fields := printers[i](data)
			if way.text {
				full := way.Width * ((width + way.Size - 1) / way.Size)
				fields = fmt.Sprintf("%-*s  >%s<", full, fields, dump.Printable(data))
			}
			lines = append(lines, fields...)
		}
		return string(lines)
	}}
	end, err := d.Run(c.Out, r, from)
	if err != nil {
		return err
	}
	if base != "n" {
		fmt.Fprintln(c.Out, string(appendAddress(nil, end, base)))
	}
	return nil
}

// appendAddress adds an offset in the base of -A.
func appendAddress(line []byte, at int64, base string) []byte {
	radix, zeros := 8, "0000000"
	switch base {
	case "n":
		return line
	case "d":
		radix = 10
	case "x":
		radix, zeros = 16, "000000"
	}
	digits := strconv.AppendInt(make([]byte, 0, 24), at, radix)
	line = append(line, zeros[min(len(digits), len(zeros)):]...)
	return append(line, digits...)
}

// parseWays reads the types of -t, which may follow each other: x1c.
func parseWays(text string) ([]way, error) {
	var ways []way
	for text != "" {
		var next way
		letter := text[0]
		text = text[1:]
		switch letter {
		case 'a':
			next.Field = dump.Name()
		case 'c':
			next.Field = dump.Char()
		case 'd', 'o', 'u', 'x':
			size := 4
			if text != "" && strings.IndexByte("1248CSIL", text[0]) >= 0 {
				size = []int{1, 2, 4, 8}[strings.IndexByte("1248CSIL", text[0])%4]
				text = text[1:]
			}
			next.Field = integer(letter, size)
		default:
			return nil, fmt.Errorf("unknown type %c: types are a, c, and d, o, u, x with a size of 1, 2, 4 or 8", letter)
		}
		if strings.HasPrefix(text, "z") {
			next.text, text = true, text[1:]
		}
		ways = append(ways, next)
	}
	return ways, nil
}

func integer(letter byte, size int) dump.Field {
	i := map[int]int{1: 0, 2: 1, 4: 2, 8: 3}[size]
	switch letter {
	case 'd':
		return dump.Number(size, -10, []int{5, 7, 12, 21}[i])
	case 'o':
		return dump.Number(size, 8, []int{4, 7, 12, 23}[i])
	case 'u':
		return dump.Number(size, 10, []int{4, 6, 11, 21}[i])
	}
	return dump.Number(size, 16, []int{3, 5, 9, 17}[i])
}

// align gives the same bytes the same place in every way.
func align(ways []way) {
	widest := 0 // of eight bytes
	for _, way := range ways {
		widest = max(widest, way.Width*8/way.Size)
	}
	for i := range ways {
		if len(ways) > 1 {
			ways[i].Width = widest * ways[i].Size / 8
		}
	}
}
