package hexdump

import (
	"errors"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/applets/text/hexdump/internal/dump"
	"github.com/corebox-os/corebox/pkg/base/cli"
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
	o.Func(func(text string) error {
		more, err := parseWays(text)
		ways = append(ways, more...)
		return err
	}, 't', "format", "TYPE", "output type: a, c, or d, o, u, x with a size (x1, d4); a z suffix adds the characters")
	for _, short := range []struct {
		letter     rune
		same, help string
	}{
		{'a', "a", "named characters"}, {'b', "o1", "bytes in octal"}, {'c', "c", "characters"}, {'d', "u2", "two-byte units in decimal"},
		{'i', "d4", "four bytes in decimal"}, {'l', "d8", "eight bytes in decimal"}, {'o', "o2", "two-byte units in octal"},
		{'s', "d2", "two-byte units in signed decimal"}, {'x', "x2", "two-byte units in hexadecimal"},
	} {
		o.Func(func(string) error {
			more, err := parseWays(short.same)
			ways = append(ways, more...)
			return err
		}, short.letter, "", "", short.help+", as -t "+short.same)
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
	address := func(at int64) string {
		switch base {
		case "n":
			return ""
		case "x":
			return fmt.Sprintf("%06x", at)
		}
		return fmt.Sprintf("%07"+base, at)
	}
	var printers []func([]byte) string
	for _, way := range ways {
		printers = append(printers, way.Printer())
	}
	d := dump.Dump{Width: width, Squeeze: !all, Line: func(at int64, data []byte) string {
		var lines []string
		for i, way := range ways {
			start := address(at)
			if i > 0 {
				start = strings.Repeat(" ", len(start))
			}
			line := start + printers[i](data)
			if way.text {
				full := len(start) + way.Width*((width+way.Size-1)/way.Size)
				line = fmt.Sprintf("%-*s  >%s<", full, line, dump.Printable(data))
			}
			lines = append(lines, line)
		}
		return strings.Join(lines, "\n")
	}}
	end, err := d.Run(c.Out, r, from)
	if err != nil {
		return err
	}
	if base != "n" {
		fmt.Fprintln(c.Out, address(end))
	}
	return nil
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
