package pager

import (
	"bytes"
	"io"
	"sync"
)

// A Text is what is being read: lines found as they are needed, so that a file larger
// than the memory can be looked at, and a pipe before it ends.
type Text struct {
	Name   string
	in     io.ReaderAt
	starts []int64 // where each known line begins
	known  int64   // up to here lines have been looked for
	window []byte  // what was read last, and where it begins
	at     int64
}

// NewText returns the text of a file, or of a Spool.
func NewText(name string, in io.ReaderAt) *Text {
	return &Text{Name: name, in: in, starts: []int64{0}}
}

const chunk = 64 << 10

// scan looks for further lines in the next chunk. It returns false at the end.
func (t *Text) scan() bool {
	buffer := make([]byte, chunk)
	n, _ := t.in.ReadAt(buffer, t.known)
	for i := 0; i < n; {
		j := bytes.IndexByte(buffer[i:n], '\n')
		if j < 0 {
			break
		}
		i += j + 1
		t.starts = append(t.starts, t.known+int64(i))
	}
	t.known += int64(n)
	return n > 0
}

// Line returns a line without its newline; ok is false when there is none, or none yet.
func (t *Text) Line(i int) (line string, ok bool) {
	if i < 0 {
		return "", false
	}
	for i+1 >= len(t.starts) && t.scan() {
	}
	if i >= len(t.starts) || t.starts[i] == t.known {
		return "", false
	}
	end := t.known
	if i+1 < len(t.starts) {
		end = t.starts[i+1]
	}
	return string(bytes.TrimSuffix(t.read(t.starts[i], end), []byte("\n"))), true
}

// read returns a piece of the text, and keeps what lies around it for the next calls.
func (t *Text) read(from, to int64) []byte {
	if from < t.at || to > t.at+int64(len(t.window)) {
		t.at = max(from-chunk/2, 0)
		t.window = make([]byte, max(to-t.at, chunk))
		n, _ := t.in.ReadAt(t.window, t.at)
		t.window = t.window[:n]
	}
	return t.window[min(from-t.at, int64(len(t.window))):min(to-t.at, int64(len(t.window)))]
}

// Count returns the number of lines there are by now.
func (t *Text) Count() int {
	for t.scan() {
	}
	if n := len(t.starts); t.starts[n-1] == t.known {
		return n - 1
	}
	return len(t.starts)
}

// A Spool keeps what a pipe delivers, for a Text to read.
type Spool struct {
	mu     sync.Mutex
	chunks [][]byte // full ones, but for the last
	size   int64
	done   bool
}

// Fill reads until the end and calls more after each piece. It is for a goroutine, which
// ends with the input.
func (s *Spool) Fill(r io.Reader, more func()) {
	buffer := make([]byte, chunk)
	for {
		n, err := r.Read(buffer)
		s.mu.Lock()
		for rest := buffer[:n]; len(rest) > 0; {
			if len(s.chunks) == 0 || len(s.chunks[len(s.chunks)-1]) == chunk {
				s.chunks = append(s.chunks, make([]byte, 0, chunk))
			}
			last := &s.chunks[len(s.chunks)-1]
			part := rest[:min(len(rest), chunk-len(*last))]
			*last = append(*last, part...)
			rest = rest[len(part):]
		}
		s.size += int64(n)
		s.done = err != nil
		s.mu.Unlock()
		more()
		if err != nil {
			return
		}
	}
}

// Done reports whether the input has ended.
func (s *Spool) Done() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done
}

// ReadAt implements io.ReaderAt for what is there by now.
func (s *Spool) ReadAt(p []byte, at int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for n < len(p) && at < s.size {
		part := s.chunks[at/chunk][at%chunk:]
		copied := copy(p[n:], part)
		n += copied
		at += int64(copied)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
