// Package join is the applet join.
package join

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type run struct {
	call      *cli.Call
	separator string // "" splits at blanks
	empty     string
	fold      bool
	keys      [2]int
	unpaired  [2]bool
	onlyThose bool
	format    []column

	check       orderCheck
	sawUnpaired bool
	unsorted    [2]bool
}

// A column of the output: a field of file 0 or 1, or the key when field is 0.
type column struct{ file, field int }

type row [][]byte

// Main prints pairs of lines, from two sorted files, that have the same key.
func Main(c *cli.Call) error {
	r := &run{call: c, keys: [2]int{1, 1}}
	o := c.Options("FILE FILE", "join -t: -1 3 -2 1 users groups")
	o.Value(&r.keys[0], '1', "", "FIELD", "join field of the first file")
	o.Value(&r.keys[1], '2', "", "FIELD", "join field of the second file")
	o.Func(func(field string) error { _, err := fmt.Sscan(field+" "+field, &r.keys[0], &r.keys[1]); return err }, 'j', "", "FIELD", "join field of both files")
	o.Value(&r.separator, 't', "", "CHAR", "field separator (default: blanks)")
	o.Value(&r.empty, 'e', "", "TEXT", "print TEXT for missing fields")
	o.Flag(&r.fold, 'i', "ignore-case", "ignore case in join fields")
	side := func(only bool) func(string) error {
		return func(file string) error {
			if file != "1" && file != "2" {
				return fmt.Errorf("expected 1 or 2")
			}
			r.unpaired[file[0]-'1'], r.onlyThose = true, r.onlyThose || only
			return nil
		}
	}
	o.Func(side(false), 'a', "", "FILE", "also print unpaired lines of FILE, 1 or 2")
	o.Func(side(true), 'v', "", "FILE", "print only unpaired lines of FILE, 1 or 2")
	o.Func(r.parseFormat, 'o', "", "LIST", "print these fields: 1.2,2.3, and 0 for the key")
	o.Func(func(string) error { r.check = checkAlways; return nil }, 0, "check-order", "", "fail on unsorted input, even if all lines pair")
	o.Func(func(string) error { r.check = checkNever; return nil }, 0, "nocheck-order", "", "do not check that the input is sorted")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) != 2 {
		return cli.Usagef("expected two files, got %d", len(files))
	}
	var inputs [2]*input
	for i, name := range files {
		in := c.In
		if name != "-" {
			f, err := os.Open(name)
			if err != nil {
				return cli.Cannot("open", name, err)
			}
			defer f.Close()
			in = f
		}
		inputs[i] = &input{file: i, name: name, reader: bufio.NewReader(c.Live(in))}
		r.read(inputs[i])
	}
	r.merge(inputs[0], inputs[1])
	return cmp.Or(inputs[0].err, inputs[1].err)
}

func (r *run) parseFormat(text string) error {
	for _, part := range strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' }) {
		if part == "0" {
			r.format = append(r.format, column{})
			continue
		}
		file, field, _ := strings.Cut(part, ".")
		n, err := strconv.Atoi(field)
		if err != nil || n < 1 || file != "1" && file != "2" {
			return fmt.Errorf("expected a field like 1.2, 2.1 or 0")
		}
		r.format = append(r.format, column{int(file[0] - '1'), n})
	}
	return nil
}

// An input is one of the two files, at its next line.
type input struct {
	file    int
	name    string
	reader  *bufio.Reader
	line    row
	hasLine bool
	err     error
}

func (r *run) read(in *input) {
	text, err := in.reader.ReadBytes('\n')
	if err != nil && err != io.EOF {
		in.err = cli.Cannot("read", in.name, err)
	}
	in.hasLine = len(text) > 0
	text = bytes.TrimSuffix(text, []byte{'\n'})
	if r.separator == "" {
		in.line = bytes.Fields(text)
	} else {
		in.line = bytes.Split(text, []byte(r.separator))
	}
}

func (r *run) key(file int, line row) []byte {
	if r.keys[file] > len(line) {
		return nil
	}
	if r.fold {
		return bytes.ToLower(line[r.keys[file]-1])
	}
	return line[r.keys[file]-1]
}

func (r *run) merge(a, b *input) {
	for (a.hasLine || b.hasLine) && a.err == nil && b.err == nil {
		order := bytes.Compare(r.key(0, a.line), r.key(1, b.line))
		switch {
		case !b.hasLine, a.hasLine && order < 0:
			r.alone(0, a.line)
			r.advance(a)
			r.sawUnpaired = r.sawUnpaired || b.hasLine
		case !a.hasLine, order > 0:
			r.alone(1, b.line)
			r.advance(b)
			r.sawUnpaired = r.sawUnpaired || a.hasLine
		default:
			lefts, rights := r.run(a), r.run(b)
			for _, left := range lefts {
				for _, right := range rights {
					if !r.onlyThose {
						r.print(left, right)
					}
				}
			}
		}
	}
}

// run takes the lines that have the key of the next one.
func (r *run) run(in *input) (lines []row) {
	for key := r.key(in.file, in.line); in.hasLine && bytes.Equal(r.key(in.file, in.line), key); r.advance(in) {
		lines = append(lines, in.line)
	}
	return lines
}

func (r *run) alone(file int, line row) {
	if !r.unpaired[file] {
		return
	}
	if file == 0 {
		r.print(line, nil)
	} else {
		r.print(nil, line)
	}
}

func (r *run) print(a, b row) {
	key := column{0, r.keys[0]}
	if a == nil {
		key = column{1, r.keys[1]}
	}
	format := r.format
	if format == nil {
		format = []column{key}
		for file, line := range []row{a, b} {
			for i := range line {
				if i+1 != r.keys[file] {
					format = append(format, column{file, i + 1})
				}
			}
		}
	}
	between := cmp.Or(r.separator, " ")
	for i, c := range format {
		if c.field == 0 {
			c = key
		}
		if i > 0 {
			r.call.Out.WriteString(between)
		}
		if line := []row{a, b}[c.file]; c.field <= len(line) && len(line[c.field-1]) > 0 {
			r.call.Out.Write(line[c.field-1])
		} else {
			r.call.Out.WriteString(r.empty)
		}
	}
	r.call.Out.WriteByte('\n')
}
