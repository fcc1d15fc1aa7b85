// Package cut is the applet cut.
package cut

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

type options struct {
	list       []span
	fields     bool
	chars      bool
	delimiter  string
	onlyCut    bool
	complement bool
	between    string // what stands between the parts that are printed
	end        byte
}

// A span of positions, counted from 1.
type span struct{ from, to int }

const toEnd = int(^uint(0) >> 1)

// Main prints parts of lines.
func Main(c *cli.Call) error {
	opts := options{delimiter: "\t", end: '\n'}
	var bytesList, charList, fieldList, between string
	var zero, ignored bool
	o := c.Options("[FILE...]", "cut -d: -f1,7 /etc/passwd\ncut -c-20 notes.txt")
	o.Value(&bytesList, 'b', "bytes", "LIST", "print these bytes; LIST looks like 1,3-5,7-")
	o.Value(&charList, 'c', "characters", "LIST", "print these characters")
	o.Value(&fieldList, 'f', "fields", "LIST", "print these fields")
	o.Value(&opts.delimiter, 'd', "delimiter", "CHAR", "field delimiter (default: tab)")
	o.Flag(&opts.onlyCut, 's', "only-delimited", "omit lines without a delimiter")
	o.Flag(&opts.complement, 0, "complement", "print everything but the LIST")
	o.Value(&between, 0, "output-delimiter", "TEXT", "output delimiter")
	o.Flag(&zero, 'z', "zero-terminated", "lines end in NUL")
	o.Flag(&ignored, 'n', "", "ignored, for POSIX compatibility")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	lists := slices.DeleteFunc([]string{bytesList, charList, fieldList}, func(s string) bool { return s == "" })
	if len(lists) != 1 {
		return cli.Usagef("expected exactly one list of bytes (-b), characters (-c) or fields (-f)")
	}
	if opts.list, err = parse(lists[0]); err != nil {
		return err
	}
	opts.fields, opts.chars = fieldList != "", charList != ""
	if utf8.RuneCountInString(opts.delimiter) > 1 {
		return cli.Usagef("invalid delimiter %q: it must be one character", opts.delimiter)
	}
	opts.delimiter = cmp.Or(opts.delimiter, "\x00")
	if opts.between = between; opts.fields && between == "" {
		opts.between = opts.delimiter
	}
	if zero {
		opts.end = 0
	}
	if opts.fields && opts.delimiter == string(opts.end) { // the lines are the fields
		return c.EachInput(files, func(_ string, r io.Reader) error { return opts.cutLines(c, r) })
	}
	var at progress
	return c.EachInput(files, func(_ string, r io.Reader) error {
		return stream.Pieces(c.Live(r), opts.end, func(piece []byte, isLast bool) error {
			isShown := opts.feed(c, &at, bytes.TrimSuffix(piece, []byte{opts.end}), isLast)
			if isLast {
				at = progress{}
			}
			if isLast && isShown {
				return c.Out.WriteByte(opts.end)
			}
			return nil
		})
	})
}

// cutLines takes the whole input for one line, whose fields are its lines.
func (o *options) cutLines(c *cli.Call, r io.Reader) error {
	var at progress
	end, hasEnded := []byte{o.end}, false
	err := stream.Pieces(c.Live(r), o.end, func(piece []byte, _ bool) error {
		if hasEnded { // an end is a delimiter only if something follows
			o.cut(c, &at, end)
		}
		piece, hasEnded = bytes.CutSuffix(piece, end)
		o.cut(c, &at, piece)
		return nil
	})
	if err != nil || at.position == 0 {
		return err
	}
	return c.Out.WriteByte(o.end)
}

// progress is how far a line has been cut.
type progress struct {
	position, next int // next is the first span that does not end before position
	printed        bool
	held           []byte // of a first field, until it is known whether a delimiter follows
}

// feed takes the next piece of a line, and reports whether the line is printed.
func (o *options) feed(c *cli.Call, at *progress, piece []byte, isLast bool) bool {
	if !o.fields || at.position > 0 {
		o.cut(c, at, piece)
		return true
	}
	if bytes.Contains(piece, []byte(o.delimiter)) {
		o.cut(c, at, joined(at.held, piece))
		return true
	}
	wantsFirst := (o.list[0].from == 1) != o.complement
	switch {
	case !o.onlyCut && (isLast || wantsFirst):
		c.Out.Write(joined(at.held, piece))
	case !o.onlyCut || wantsFirst:
		at.held = append(at.held, piece...)
	}
	return !o.onlyCut
}

func joined(held, piece []byte) []byte {
	if held == nil {
		return piece
	}
	return append(held, piece...)
}

// parse reads a LIST into spans that are sorted and do not touch.
func parse(text string) ([]span, error) {
	var list []span
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' }) {
		low, high, ranged := strings.Cut(part, "-")
		s := span{1, toEnd}
		var err1, err2 error
		if low != "" {
			s.from, err1 = strconv.Atoi(low)
		}
		if high != "" {
			s.to, err2 = strconv.Atoi(high)
		} else if !ranged {
			s.to = s.from
		}
		if err1 != nil || err2 != nil || s.from < 1 || s.to < s.from || part == "-" {
			return nil, cli.Usagef("invalid list %q: expected a list like 1,3-5,7-, counting from 1", part)
		}
		list = append(list, s)
	}
	if len(list) == 0 {
		return nil, cli.Usagef("invalid list %q: expected a list like 1,3-5,7-, counting from 1", text)
	}
	slices.SortFunc(list, func(a, b span) int { return a.from - b.from })
	merged := list[:1]
	for _, s := range list[1:] {
		if last := &merged[len(merged)-1]; s.from <= last.to {
			last.to = max(last.to, s.to)
		} else {
			merged = append(merged, s)
		}
	}
	return merged, nil
}

// cut prints the parts of a line that the list names.
func (o *options) cut(c *cli.Call, at *progress, line []byte) {
	position, next, printed := at.position, at.next, at.printed
	defer func() { at.position, at.next, at.printed = position, next, printed }()
	resumed := 0 // the field that the piece before has begun
	if o.fields && position > 0 {
		resumed = position
		position--
	}
	for rest, more := line, true; more; {
		var part []byte
		switch {
		case o.fields:
			part, rest, more = bytes.Cut(rest, []byte(o.delimiter))
		case len(rest) == 0:
			return
		case o.chars:
			_, size := utf8.DecodeRune(rest)
			part, rest = rest[:size], rest[size:]
		default:
			part, rest = rest[:1], rest[1:]
		}
		position++
		for next < len(o.list) && position > o.list[next].to {
			next++
		}
		in := next < len(o.list) && position >= o.list[next].from
		if next == len(o.list) && !o.complement {
			return // nothing more of this line is printed
		}
		if in == o.complement {
			continue
		}
		starts := o.fields || in && position == o.list[next].from || !in && next > 0 && position == o.list[next-1].to+1
		if printed && starts && position != resumed {
			c.Out.WriteString(o.between)
		}
		c.Out.Write(part)
		printed = true
	}
}
