package shell

import (
	"bytes"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

// shortLine is how many bytes of a line are read from a pipe one by one. That is the cheapest way for a short line,
// and the only safe one for the tokens that several jobs take from one pipe.
const shortLine = 12

// An input gives `read` the bytes of a descriptor, and leaves the next reader all that it has not given.
type input struct {
	sh        *Shell
	fd        int
	deadline  time.Time // none if it is zero
	canSeek   bool      // so it can read ahead, and give the rest back
	waiting   int       // bytes that can be read without a wait
	block     [256]byte
	isPipe    bool
	takesLine bool // the caller wants all bytes up to the next delimiter
	delimiter byte
	fills     int
	from, to  int // what has been read into block, and not given
}

func (in *input) open(sh *Shell, fd int, deadline time.Time) {
	var stat unix.Stat_t
	in.sh, in.fd, in.deadline = sh, fd, deadline
	in.canSeek = unix.Fstat(fd, &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFREG && stat.Size > 0 // a file in /proc may be a stream
	in.isPipe = stat.Mode&unix.S_IFMT == unix.S_IFIFO
}

// next fails at the end of the input, at the deadline, or if a trap has ended the command.
func (in *input) next() (b byte, ok bool) {
	if in.from == in.to && !in.fill() {
		return 0, false
	}
	in.from++
	return in.block[in.from-1], true
}

func (in *input) fill() bool {
	neverWaits := in.canSeek && in.deadline.IsZero()
	if in.waiting == 0 && !neverWaits && !in.await() {
		return false
	}
	size := 1
	switch {
	case in.canSeek:
		size = len(in.block)
	case in.isPipe && in.takesLine && in.fills >= shortLine && in.waiting > 1:
		size = in.restOfLine()
	}
	in.waiting, in.fills = max(in.waiting-size, 0), in.fills+1
	for {
		n, err := unix.Read(in.fd, in.block[:size])
		if err != unix.EINTR {
			in.from, in.to = 0, max(n, 0)
			return n > 0
		}
	}
}

// restOfLine returns how many bytes of the pipe belong to the line and fit the block, and at least 1.
// tee(2) copies them to another pipe, and leaves them in this one.
func (in *input) restOfLine() int {
	var other [2]int
	if unix.Pipe2(other[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return 1
	}
	defer func() { _, _ = unix.Close(other[0]), unix.Close(other[1]) }()
	_, _ = unix.Tee(in.fd, other[1], len(in.block), unix.SPLICE_F_NONBLOCK) // if it fails, so does the read
	n, _ := unix.Read(other[0], in.block[:])
	if at := bytes.IndexByte(in.block[:max(n, 0)], in.delimiter); at >= 0 {
		return at + 1
	}
	in.takesLine = n > 0
	return max(n, 1)
}

func (in *input) await() bool {
	timeout := -1
	if !in.deadline.IsZero() {
		timeout = max(int(time.Until(in.deadline).Milliseconds())+1, 0)
	}
	if timeout == 0 || !in.sh.readable(in.fd, timeout) {
		return false
	}
	if !in.canSeek {
		count, _ := unix.IoctlGetUint32(in.fd, unix.TIOCINQ) // without it, each byte gets a wait of its own
		in.waiting = int(count)
	}
	return true
}

func (in *input) close() {
	if in.from < in.to {
		_, _ = unix.Seek(in.fd, int64(in.from-in.to), io.SeekCurrent) // which a regular file cannot refuse
	}
}
