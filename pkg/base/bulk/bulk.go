// Package bulk moves a stream in few, large pieces, without ever holding data back. Each piece costs system calls and
// wakes the next goroutine or process, which is most of the cost of a stream that passes several of them. It is for
// relays and the sessions within them, of which many are idle, so its buffers grow only with the traffic.
package bulk

import (
	"bufio"
	"io"
	"sync"
	"syscall"
)

// MaxPiece is the most that a Reader reads at once.
const MaxPiece = 256 << 10

const (
	minPiece    = 4 << 10
	defaultPipe = 64 << 10
)

// A Reader is a buffered reader whose buffer grows whenever a read fills it.
type Reader struct {
	from    io.Reader
	buffer  []byte
	unread  []byte
	wasFull bool
	err     error // comes after unread
}

// NewReader returns a Reader.
func NewReader(from io.Reader) *Reader { return &Reader{from: from} }

// fill reads once, unless there is something left to return.
func (r *Reader) fill() {
	if len(r.unread) > 0 || r.err != nil {
		return
	}
	if r.buffer == nil || r.wasFull && len(r.buffer) < MaxPiece {
		r.buffer = make([]byte, max(minPiece, 2*len(r.buffer)))
	}
	n, err := r.from.Read(r.buffer)
	r.unread, r.wasFull, r.err = r.buffer[:n], n == len(r.buffer), err
}

// Read returns an error only once, so a read may be repeated after a timeout.
func (r *Reader) Read(p []byte) (int, error) {
	r.fill()
	if len(r.unread) == 0 {
		err := r.err
		r.err = nil
		return 0, err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Copy is io.Copy with one write for each read of a Reader. It enlarges a pipe at either end once the pieces would fill that.
func Copy(to io.Writer, from io.Reader) (written int64, err error) {
	r := NewReader(from)
	widen := sync.OnceFunc(func() {
		if file, isFile := from.(syscall.Conn); isFile {
			widenPipe(file)
		}
		if file, isFile := to.(syscall.Conn); isFile {
			widenPipe(file)
		}
	})
	for r.err == nil {
		r.fill()
		if len(r.unread) >= defaultPipe {
			widen()
		}
		if len(r.unread) == 0 {
			continue
		}
		n, err := to.Write(r.unread)
		written += int64(n)
		if err != nil {
			return written, err
		}
		r.unread = nil
	}
	if r.err == io.EOF {
		return written, nil
	}
	return written, r.err
}

// FlushFirst returns a Reader that flushes a writer before each read that may have to wait. So whoever turns the one
// stream into the other writes in large pieces, and delays nothing.
func FlushFirst(from io.Reader, to *bufio.Writer) *Reader { return NewReader(flushing{from, to}) }

type flushing struct {
	from io.Reader
	to   *bufio.Writer
}

func (f flushing) Read(p []byte) (int, error) {
	if err := f.to.Flush(); err != nil {
		return 0, err
	}
	return f.from.Read(p)
}
