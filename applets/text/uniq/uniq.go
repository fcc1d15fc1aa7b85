// Package uniq is the applet uniq.
package uniq

import (
	"bufio"
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints one of the equal lines that follow each other.
func Main(c *cli.Call) error {
	var count, repeated, all, unique, fold, zero bool
	var fields, chars int
	width := -1
	o := c.Options("[INPUT [OUTPUT]]", "sort names | uniq -c")
	o.Flag(&count, 'c', "count", "prefix lines with their number of occurrences")
	o.Flag(&repeated, 'd', "repeated", "print only repeated lines, once each")
	o.Flag(&all, 'D', "all-repeated", "print all repeated lines")
	o.Flag(&unique, 'u', "unique", "print only unique lines")
	o.Flag(&fold, 'i', "ignore-case", "ignore case")
	o.Value(&fields, 'f', "skip-fields", "N", "do not compare the first N fields")
	o.Value(&chars, 's', "skip-chars", "N", "do not compare the first N characters")
	o.Value(&width, 'w', "check-chars", "N", "compare at most N characters")
	o.Flag(&zero, 'z', "zero-terminated", "lines end in NUL")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) > 2 {
		return cli.Usagef("expected at most an input and an output file")
	}
	out := c.Out
	if len(files) == 2 && files[1] != "-" {
		if files[0] != "-" { // before the output is emptied
			if err := unix.Access(files[0], unix.R_OK); err != nil {
				return cli.Cannot("open", files[0], err)
			}
		}
		f, err := os.Create(files[1])
		if err != nil {
			return cli.Cannot("create", files[1], err)
		}
		defer f.Close()
		out = bufio.NewWriter(f)
	}
	end := byte('\n')
	if zero {
		end = 0
	}
	key := func(line []byte) []byte {
		for range fields {
			line = bytes.TrimLeft(line, " \t")
			line = line[indexBlank(line):]
		}
		line = line[min(chars, len(line)):]
		if width >= 0 {
			line = line[:min(width, len(line))]
		}
		return line
	}
	same := func(a, b []byte) bool {
		if fold {
			return bytes.EqualFold(key(a), key(b))
		}
		return bytes.Equal(key(a), key(b))
	}
	var first []byte
	seen := 0
	print := func(line []byte) {
		if count {
			fmt.Fprintf(out, "%7d ", seen)
		}
		out.Write(line)
		out.WriteByte(end)
	}
	finish := func() {
		if seen > 0 && !all && (seen > 1 || !repeated) && (seen == 1 || !unique) {
			print(first)
		}
	}
	err = c.EachLine(files[:min(len(files), 1)], end, func(line []byte) error {
		line = bytes.TrimSuffix(line, []byte{end})
		if seen > 0 && same(first, line) {
			if seen++; all && seen == 2 {
				print(first)
			}
			if all {
				print(line)
			}
			return nil
		}
		finish()
		first, seen = append(first[:0], line...), 1
		return nil
	})
	finish()
	if err != nil {
		return err
	}
	return out.Flush()
}

func indexBlank(line []byte) int {
	if i := bytes.IndexAny(line, " \t"); i >= 0 {
		return i
	}
	return len(line)
}
