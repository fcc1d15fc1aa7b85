package hexdump

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/applets/text/hexdump/internal/dump"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Xxd prints files in hexadecimal, and turns that back into files.
func Xxd(c *cli.Call) error {
	var plain, reverse, upper bool
	var length, skip string
	columns, group := 0, 2
	o := c.Options("[FILE]", "xxd -l 64 disk.img\necho 68690a | xxd -r -p")
	o.Flag(&plain, 'p', "", "plain hex dump")
	o.Flag(&reverse, 'r', "", "convert a hex dump back to bytes")
	o.Flag(&upper, 'u', "", "uppercase digits")
	o.Value(&length, 'l', "", "N", "print at most N bytes")
	o.Value(&skip, 's', "", "N", "skip the first N bytes")
	o.Value(&columns, 'c', "", "N", "print N bytes a line")
	o.Value(&group, 'g', "", "N", "group N bytes together")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) > 1 || columns < 0 || group < 0 {
		return cli.Usagef("invalid options or operands; see '%s --help'", c.Name)
	}
	r, from, err := open(c, files, skip, length)
	if err != nil {
		return err
	}
	defer r.Close()
	if reverse && plain {
		return reversePlain(c, r)
	}
	if reverse {
		return reverseDump(c, r, columns)
	}
	if columns == 0 {
		columns = 16
		if plain {
			columns = 30
		}
	}
	if group == 0 || plain {
		group = columns
	}
	d := dump.Dump{Width: columns, Line: func(at int64, data []byte) string {
		var digits strings.Builder
		for i := range data {
			if i > 0 && i%group == 0 {
				digits.WriteByte(' ')
			}
			digits.WriteByte(hexDigits[data[i]>>4])
			digits.WriteByte(hexDigits[data[i]&0xf])
		}
		line := digits.String()
		if upper {
			line = strings.ToUpper(line)
		}
		if plain {
			return line
		}
		width := 2*columns + (columns-1)/group
		return fmt.Sprintf("%08x: %-*s  %s", at, width, line, dump.Printable(data))
	}}
	_, err = d.Run(c.Out, r, from)
	return err
}
