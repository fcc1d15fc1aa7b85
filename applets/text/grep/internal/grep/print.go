package grep

import (
	"bufio"
	"bytes"
	"slices"
	"strconv"
)

// The colours of GNU grep.
const (
	colorMatch  = "01;31"
	colorName   = "35"
	colorNumber = "32"
	colorMark   = "36"
)

// trail prints the context that follows an earlier match, up to where the next begins.
func (x *scan) trail(end int) {
	for from := x.pos; x.follow > 0 && from < end; x.follow-- {
		to := end
		if i := bytes.IndexByte(x.buf[from:end], x.End); i >= 0 {
			to = from + i + 1
		}
		x.print(from, to, '-')
		from = to
	}
}

// lead prints the context before the line at pos.
func (x *scan) lead(pos int) {
	if !x.Context || x.quiet {
		return
	}
	from := x.back(pos, x.Before, max(x.done, 0))
	if x.printed && from != x.done {
		x.paint(x.w, colorMark, "--")
		x.w.WriteByte('\n')
	}
	for from < pos {
		to := from + bytes.IndexByte(x.buf[from:pos], x.End) + 1
		x.print(from, to, '-')
		from = to
	}
}

// print writes a line, or its matches; mark is ':' for a match and '-' for context.
func (x *scan) print(from, to int, mark byte) {
	if x.quiet {
		return
	}
	x.done, x.printed = to, true
	line := x.text(from, to)
	var matches []int
	switch {
	case mark == ':' && x.printsSpans():
		matches = x.spans
	case mark != ':' && x.Pattern != nil && (x.Only || x.Color) && x.Invert:
		x.findSpans(line)
		matches = x.spans
	}
	if !x.Only {
		x.prefix(from, from, mark)
	}
	last := 0
	for match := range slices.Chunk(matches, max(x.spanSize, 1)) {
		if match[0] == match[1] {
			continue
		}
		if x.Only {
			x.prefix(from, from+match[0], mark)
		} else {
			x.w.Write(line[last:match[0]])
		}
		if x.Color {
			x.paint(x.w, colorMatch, string(line[match[0]:match[1]]))
		} else {
			x.w.Write(line[match[0]:match[1]])
		}
		if x.Only {
			x.w.WriteByte(x.End)
		}
		last = match[1]
	}
	if !x.Only {
		x.w.Write(line[last:])
		x.w.WriteByte(x.End)
	}
}

// prefix writes what stands before the line at pos; offset is that of the text shown.
func (x *scan) prefix(pos, offset int, mark byte) {
	if x.name != "" {
		x.printName(x.w, x.name, mark)
	}
	if x.Numbers {
		x.paint(x.w, colorNumber, strconv.Itoa(x.number(pos)))
		x.paint(x.w, colorMark, string(mark))
	}
	if x.Offsets {
		x.paint(x.w, colorNumber, strconv.FormatInt(x.base+int64(offset), 10))
		x.paint(x.w, colorMark, string(mark))
	}
}

// number counts the lines up to pos, which never goes back.
func (x *scan) number(pos int) int {
	x.line += bytes.Count(x.buf[x.counted:pos], []byte{x.End})
	x.counted = pos
	return x.line
}

// PrintName prints a file's name alone, for a list of files.
func (s *Search) PrintName(w *bufio.Writer, name string) { s.printName(w, name, '\n') }

// PrintCount prints how many lines were found in a file; name may be empty.
func (s *Search) PrintCount(w *bufio.Writer, name string, count int) {
	if name != "" {
		s.printName(w, name, ':')
	}
	w.WriteString(strconv.Itoa(count) + "\n")
}

// printName prints a name and what ends it.
func (s *Search) printName(w *bufio.Writer, name string, mark byte) {
	s.paint(w, colorName, name)
	switch {
	case s.NameEnd:
		w.WriteByte(0)
	case mark == '\n':
		w.WriteByte(mark)
	default:
		s.paint(w, colorMark, string(mark))
	}
}

func (s *Search) paint(w *bufio.Writer, color, text string) {
	if !s.Color {
		w.WriteString(text)
		return
	}
	w.WriteString("\x1b[" + color + "m\x1b[K" + text + "\x1b[m\x1b[K")
}
