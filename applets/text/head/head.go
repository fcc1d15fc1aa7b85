// Package head is the applet head.
package head

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

var errEnough = errors.New("enough was read")

// Main prints the beginning of files.
func Main(c *cli.Call) error {
	count, bytes := "10", false
	var quiet, verbose, zero bool
	o := c.Options("[FILE...]", "head -n 20 /var/log/messages\nhead -n -1 list")
	set := func(inBytes bool) func(string) error {
		return func(text string) error {
			count, bytes = text, inBytes
			_, err := size.Parse(strings.TrimPrefix(text, "-"))
			return err
		}
	}
	o.Func(set(false), 'n', "lines", "N", "print the first N lines; -N is all but the last N")
	o.Func(set(true), 'c', "bytes", "N", "print the first N bytes; -N is all but the last N")
	o.Number(set(false), "number of lines to print")
	o.Flag(&quiet, 'q', "quiet", "never print file names")
	o.Flag(&verbose, 'v', "verbose", "always print file names")
	o.Flag(&zero, 'z', "zero-terminated", "lines end in NUL")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	end := byte('\n')
	if zero {
		end = 0
	}
	count, butLast := strings.CutPrefix(count, "-")
	n, _ := size.Parse(count)
	n = min(n, math.MaxInt)
	title := Titles(c, verbose || len(files) > 1 && !quiet)
	return c.EachInput(files, func(name string, r io.Reader) error {
		title(name)
		var rest *io.SectionReader
		if butLast {
			rest = stream.Rest(r)
		}
		switch {
		case rest != nil && bytes:
			_, err := io.CopyN(c.Out, r, rest.Size()-int64(min(n, uint64(rest.Size()))))
			return err
		case rest != nil:
			length, err := stream.LastLines(rest, n, end)
			if err != nil {
				return err
			}
			_, err = io.CopyN(c.Out, r, length)
			return err
		case bytes && butLast:
			return allButLast(c, r, int(n))
		case bytes:
			_, err := io.CopyN(c.Out, r, int64(n))
			if err == io.EOF {
				return nil
			}
			return err
		case butLast:
			var kept [][]byte
			return c.Lines(r, end, func(line []byte) error {
				kept = append(kept, append([]byte(nil), line...))
				if uint64(len(kept)) > n {
					c.Out.Write(kept[0])
					kept = kept[1:]
				}
				return nil
			})
		}
		left := n
		if left == 0 {
			return nil
		}
		file, seekable := r.(io.Seeker)
		var offset int64
		if seekable {
			var err error
			offset, err = file.Seek(0, io.SeekCurrent)
			seekable = err == nil
		}
		err := stream.Pieces(c.Live(r), end, func(piece []byte, isLast bool) error {
			c.Out.Write(piece)
			offset += int64(len(piece))
			if !isLast {
				return nil
			}
			if left--; left == 0 {
				return errEnough
			}
			return nil
		})
		if err == errEnough {
			if seekable { // the rest is for the next reader
				file.Seek(offset, io.SeekStart)
			}
			return nil
		}
		return err
	})
}

// Titles returns a function that prints the name of a file above it, when shown is true.
func Titles(c *cli.Call, shown bool) func(name string) {
	before := ""
	return func(name string) {
		if !shown {
			return
		}
		if name == "-" {
			name = "standard input"
		}
		fmt.Fprintf(c.Out, "%s==> %s <==\n", before, name)
		before = "\n"
	}
}

func allButLast(c *cli.Call, r io.Reader, n int) error {
	var kept []byte
	for block := make([]byte, 64<<10); ; {
		size, err := r.Read(block)
		kept = append(kept, block[:size]...)
		if ready := len(kept) - n; ready > 0 {
			c.Out.Write(kept[:ready])
			kept = kept[:copy(kept, kept[ready:])]
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
