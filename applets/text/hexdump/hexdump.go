// Package hexdump is the applets hexdump, od and xxd.
package hexdump

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/corebox-os/corebox/applets/text/hexdump/internal/dump"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Main prints files in the ways of BSD's hexdump.
func Main(c *cli.Call) error {
	var canonical, all bool
	var length, skip string
	field := dump.Number(2, 16, 5)
	o := c.Options("[FILE...]", "hexdump -C -n 512 /dev/vda")
	o.Flag(&canonical, 'C', "canonical", "canonical display: hexadecimal and ASCII")
	for _, way := range []struct {
		letter rune
		help   string
		field  dump.Field
	}{
		{'b', "bytes in octal", dump.Number(1, 8, 4)},
		{'c', "characters", dump.Char()},
		{'d', "pairs of bytes in decimal", decimals()},
		{'o', "pairs of bytes in octal", dump.Number(2, 8, 8)},
		{'x', "pairs of bytes in hexadecimal", dump.Number(2, 16, 8)},
	} {
		o.Func(func(string) error { field = way.field; return nil }, way.letter, "", "", way.help)
	}
	o.Value(&length, 'n', "length", "N", "print at most N bytes")
	o.Value(&skip, 's', "skip", "N", "skip the first N bytes")
	o.Flag(&all, 'v', "no-squeezing", "do not collapse repeated lines")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	r, from, err := open(c, files, skip, length)
	if err != nil {
		return err
	}
	defer r.Close()
	d := dump.Dump{Width: 16, Squeeze: !all}
	format := "%07x"
	if canonical {
		format = "%08x"
		bytes := dump.Number(1, 16, 3).Printer()
		d.Line = func(at int64, data []byte) string {
			first, second := data[:min(8, len(data))], data[min(8, len(data)):]
			return fmt.Sprintf("%08x %-24s %-24s  |%s|", at, bytes(first), bytes(second), dump.Printable(data))
		}
	} else {
		fields := field.Printer()
		d.Line = func(at int64, data []byte) string {
			return fmt.Sprintf("%07x%-*s", at, field.Width*16/field.Size, fields(data))
		}
	}
	end, err := d.Run(c.Out, r, from)
	if err != nil {
		return err
	}
	if end > from {
		fmt.Fprintf(c.Out, format+"\n", end)
	}
	return nil
}

// decimals are padded with zeros by hexdump, other than by od.
func decimals() dump.Field {
	field := dump.Number(2, 10, 8)
	plain := field.Text
	field.Text = func(data []byte) string { return fmt.Sprintf("%05s", plain(data)) }
	return field
}

// open gives the files as one input, without its first bytes, and where it begins.
func open(c *cli.Call, files []string, skip, length string) (io.ReadCloser, int64, error) {
	all := &inputs{call: c, names: files}
	if len(files) == 0 {
		all.names = []string{"-"}
	}
	from, err := number(skip)
	if err != nil {
		return nil, 0, err
	}
	if from > 0 {
		switch err := all.skip(from); {
		case errors.Is(err, io.EOF) && c.Name == "od": // hexdump and xxd succeed
			return nil, 0, errors.New("cannot skip past the end of the input")
		case err != nil && !errors.Is(err, io.EOF):
			return nil, 0, err
		}
	}
	if length == "" {
		return all, from, nil
	}
	n, err := number(length)
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(all, n), all}, from, err
}

// number reads a count of bytes: 512, 0x200, 01000 or 1K.
func number(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if n, err := strconv.ParseUint(text, 0, 63); err == nil {
		return int64(n), nil
	}
	n, err := size.Parse(text)
	if err != nil {
		return 0, cli.Usagef("invalid byte count: %w", err)
	}
	return int64(n), nil
}

// inputs reads files as one. One that cannot be opened is warned of.
type inputs struct {
	call  *cli.Call
	names []string
	file  io.ReadCloser
}

func (in *inputs) open() bool {
	for in.file == nil && len(in.names) > 0 {
		name := in.names[0]
		in.names = in.names[1:]
		if name == "-" {
			in.file = io.NopCloser(in.call.In)
			if f, ok := in.call.In.(*os.File); ok {
				in.file = f
			}
			continue
		}
		f, err := os.Open(name)
		if err != nil {
			in.call.Warn(cli.Cannot("open", name, err))
			continue
		}
		in.file = f
	}
	return in.file != nil
}

// skip seeks where it can: the end of a disk should not take long to see. It reads the last byte, because a seek
// also succeeds past the end.
func (in *inputs) skip(n int64) error {
	if len(in.names) == 1 && in.open() {
		if f, ok := in.file.(*os.File); ok {
			if _, err := f.Seek(n-1, io.SeekCurrent); err == nil {
				n = 1
			}
		}
	}
	_, err := io.CopyN(io.Discard, in, n)
	return err
}

func (in *inputs) Read(p []byte) (int, error) {
	for in.open() {
		n, err := in.file.Read(p)
		if err == io.EOF {
			in.file.Close()
			in.file, err = nil, nil
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
	return 0, io.EOF
}

func (in *inputs) Close() error {
	if in.file == nil {
		return nil
	}
	return in.file.Close()
}
