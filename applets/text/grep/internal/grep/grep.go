// Package grep finds the lines of a text that match a pattern and prints them with what
// stands around them. The applet grep reads the options and chooses the files.
package grep

import (
	"bufio"
	"bytes"
	"io"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// A Search says which lines are wanted and how they are printed.
type Search struct {
	Pattern *posixre.Regexp // nil matches nothing
	Invert  bool            // the lines that do not match
	Max     int             // stop after so many; negative is no limit
	Before  int             // lines of context
	After   int
	Context bool // a line "--" between pieces that are apart
	Only    bool // print the matches alone, a line each
	Silent  bool // count, print nothing
	Binary  bool // print lines of binary files, too

	SkipBinary bool // find nothing in binary files

	Numbers bool // before a line: its number
	Offsets bool // before a line: its first byte's offset
	Color   bool
	End     byte // ends a line, '\n' as a rule
	NameEnd bool // a zero byte ends a name

	buffer []byte // is kept for the next file
}

// Result says what a search found.
type Result struct {
	Count  int  // selected lines
	Hidden bool // lines were not printed because the file is binary
}

const blockSize = 256 << 10

// Run searches r and prints to w. name stands before every line unless it is empty.
// Output is flushed before every read, so that a pipe never waits for it.
func (s *Search) Run(w *bufio.Writer, name string, r io.Reader) (Result, error) {
	x := &scan{Search: s, w: w, name: name, line: 1, done: -1, max: s.Max, quiet: s.Silent, buf: s.buffer[:0]}
	defer func() { s.buffer = x.buf }()
	for !x.ended() {
		if w.Buffered() > 0 {
			if err := w.Flush(); err != nil {
				return x.result, err
			}
		}
		n, err := x.read(r)
		if !s.Binary && bytes.IndexByte(x.buf[len(x.buf)-n:], 0) >= 0 && s.End != 0 {
			if x.binary = true; s.SkipBinary {
				break
			}
		}
		end, fresh := x.pos, len(x.buf)-n // what was read before has no end of a line behind pos
		if x.binary {
			x.endLinesAtNULs(fresh)
		}
		if i := bytes.LastIndexByte(x.buf[fresh:], s.End); i >= 0 {
			end = fresh + i + 1
		}
		if err == io.EOF {
			end = len(x.buf)
		}
		x.search(end)
		if err == io.EOF {
			break
		}
		if err != nil {
			return x.result, err
		}
	}
	return x.result, nil
}

// A scan is the state of one search. Positions count from the start of buf, which holds
// the lines that were not looked at yet, and those before them that may become context.
type scan struct {
	*Search
	w      *bufio.Writer
	name   string
	result Result
	max    int // lines still wanted
	quiet  bool
	binary bool

	buf      []byte
	base     int64 // where buf begins in the file
	pos      int   // the first line not looked at
	done     int   // the end of what was printed; -1 when that is not in buf
	printed  bool
	follow   int // lines of context still to be printed
	line     int // the number of the line at counted
	counted  int
	spans    []int // of the latest line that was searched
	spanSize int   // the numbers of each
}

func (x *scan) ended() bool {
	return x.max == 0 && (x.follow == 0 || x.quiet) || x.binary && x.result.Hidden
}

// read adds a block to buf and drops what is no longer needed.
func (x *scan) read(r io.Reader) (int, error) {
	if keep := x.back(x.pos, x.Before, 0); keep > 0 {
		if x.Numbers && keep > x.counted {
			x.number(keep)
		}
		x.buf = x.buf[:copy(x.buf, x.buf[keep:])]
		x.base += int64(keep)
		x.pos -= keep
		x.done = max(x.done-keep, -1)
		x.counted -= keep
	}
	if cap(x.buf)-len(x.buf) < blockSize/2 {
		x.buf = append(make([]byte, 0, 2*len(x.buf)+blockSize), x.buf...)
	}
	n, err := r.Read(x.buf[len(x.buf):cap(x.buf)])
	x.buf = x.buf[:len(x.buf)+n]
	return n, err
}

// endLinesAtNULs does as GNU grep does in a binary file, which may have no other end of a line.
func (x *scan) endLinesAtNULs(from int) {
	block := x.buf[from:]
	for i, b := range block {
		if b == 0 {
			block[i] = x.End
		}
	}
}

// back returns where the line n lines before pos begins, not before limit.
func (x *scan) back(pos, n, limit int) int {
	for ; n > 0 && pos > limit; n-- {
		pos = limit + bytes.LastIndexByte(x.buf[limit:pos-1], x.End) + 1
	}
	return pos
}

// search looks at the lines up to end.
func (x *scan) search(end int) {
	for x.pos < end && !x.ended() {
		from, to := x.next(end)
		x.trail(from)
		x.pos = from
		if from == end {
			return
		}
		if x.max == 0 { // the context of the last line wanted ends at the next match
			x.follow = 0
			return
		}
		x.result.Count++
		x.max--
		x.pos = to
		if x.binary && !x.quiet {
			x.result.Hidden = true
			return
		}
		x.lead(from)
		x.print(from, to, ':')
		x.follow = x.After
	}
}

// next finds the first wanted line in the text up to end, where it is when there is none.
func (x *scan) next(end int) (from, to int) {
	var literal []byte // which each wanted line contains
	if x.Pattern != nil && !x.Invert {
		literal = x.Pattern.Literal()
	}
	for from = x.pos; from < end; from = to {
		if len(literal) > 0 {
			i := bytes.Index(x.buf[from:end], literal)
			if i < 0 {
				return end, end
			}
			from += bytes.LastIndexByte(x.buf[from:from+i], x.End) + 1
		}
		to = end
		if i := bytes.IndexByte(x.buf[from:end], x.End); i >= 0 {
			to = from + i + 1
		}
		if x.matches(x.text(from, to)) != x.Invert {
			return from, to
		}
		for x.buf[from] == x.End && to < end && x.buf[to] == x.End { // nor are further empty lines wanted, as in a disk image
			to++
		}
	}
	return end, end
}

// matches keeps the places of the matches if they are going to be printed.
func (x *scan) matches(line []byte) bool {
	if !x.printsSpans() {
		return x.Pattern != nil && x.Pattern.Match(line)
	}
	x.findSpans(line)
	return len(x.spans) > 0
}

func (x *scan) findSpans(line []byte) {
	x.spans, x.spanSize = x.Pattern.AppendAll(x.spans[:0], line, -1, false)
}

// printsSpans reports whether the selected lines are printed with their matches set apart.
func (x *scan) printsSpans() bool {
	return x.Pattern != nil && (x.Only || x.Color) && !x.Invert && !x.quiet
}

// text is a line without its end.
func (x *scan) text(from, to int) []byte {
	if to > from && x.buf[to-1] == x.End {
		to--
	}
	return x.buf[from:to]
}
