package shell

import (
	"io"
	"time"

	"golang.org/x/sys/unix"
)

// An input gives `read` the bytes of a descriptor, and leaves the next reader all that it has not given.
type input struct {
	sh       *Shell
	fd       int
	deadline time.Time // none if it is zero
	canSeek  bool      // so it can read ahead, and give the rest back
	waiting  int       // bytes that can be read without a wait
	block    [256]byte
	from, to int // what has been read into block, and not given
}

func (in *input) open(sh *Shell, fd int, deadline time.Time) {
	var stat unix.Stat_t
	in.sh, in.fd, in.deadline = sh, fd, deadline
	in.canSeek = unix.Fstat(fd, &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFREG && stat.Size > 0 // a file in /proc may be a stream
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
	in.waiting = max(in.waiting-1, 0)
	size := 1
	if in.canSeek {
		size = len(in.block)
	}
	for {
		n, err := unix.Read(in.fd, in.block[:size])
		if err != unix.EINTR {
			in.from, in.to = 0, max(n, 0)
			return n > 0
		}
	}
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
