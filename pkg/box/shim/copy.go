package shim

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A program such as pg_dump writes much, in small parts. Each part would wake the shim, boxd and the client, which costs
// more than the dump. So after such a part, the shim lets the next ones gather in the pipe.
const (
	bulkWrite = 4 << 10 // the buffer of C's stdio
	batchTime = time.Millisecond
	batchPipe = 1 << 20 // so that the program does not block meanwhile
)

// enlarge reports whether a file is a pipe that now holds batchPipe bytes.
func enlarge(file *os.File) bool {
	conn, err := file.SyscallConn()
	if err != nil {
		return false
	}
	failed := conn.Control(func(fd uintptr) { _, err = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, batchPipe) })
	return failed == nil && err == nil
}

// copy takes what the process prints to its log and its clients.
func (s *shim) copy(out output) {
	const size = 32 << 10
	frame := make([]byte, headerSize+size)
	logged := &stream{name: out.name}
	read := out.file.Read
	canBatch := sync.OnceValue(func() bool { return s.log == nil && enlarge(out.file) })
	for {
		n, err := read(frame[headerSize:])
		if errors.Is(err, os.ErrDeadlineExceeded) { // the process has ended, and others may hold the pipe
			read = func(b []byte) (int, error) { return rest(out.file, b) }
			continue
		}
		if n > 0 {
			AppendFrame(frame[:0], out.kind, n)
			if s.log != nil {
				s.log.write(logged, frame[headerSize:headerSize+n], time.Now()) // a full disk must not stop the process
			}
			s.clients.send(frame[:headerSize+n])
		}
		if n >= bulkWrite && n < size && canBatch() {
			time.Sleep(batchTime)
		}
		if errors.Is(err, unix.EIO) && s.hold() {
			continue
		}
		if err != nil {
			break
		}
	}
	if s.log != nil {
		s.log.flush(logged, time.Now())
	}
}

// rest reads what is in a pipe and does not wait for more: then it is io.EOF.
func rest(file *os.File, b []byte) (n int, err error) {
	if err := file.SetReadDeadline(time.Time{}); err != nil {
		return 0, err
	}
	conn, err := file.SyscallConn()
	if err != nil {
		return 0, err
	}
	failed := conn.Read(func(fd uintptr) bool {
		n, err = unix.Read(int(fd), b)
		return true
	})
	if failed != nil || err != nil || n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// serve obeys a client until it goes.
func (s *shim) serve(client *os.File) {
	buffer := make([]byte, 4096)
	for {
		kind, content, err := ReadFrame(client, buffer)
		if err != nil {
			break
		}
		buffer = content[:cap(content)] // it grows to the client's frames, so that a long input makes no garbage
		switch kind {
		case Stdin:
			if s.stdin != nil {
				s.stdin.Write(content) // fails when the process does not read any more
			}
		case EOF:
			if !s.StdinOnce && s.screen == nil {
				return // this client is done, and the next one may type
			}
			s.closeStdin()
		case Resize:
			if len(content) == 4 {
				s.resize(binary.BigEndian.Uint16(content), binary.BigEndian.Uint16(content[2:]))
			}
		case Reopen:
			if s.log != nil {
				s.log.reopen() // when that fails, it goes on in the old one
			}
			return // this client does not type
		}
	}
	if s.StdinOnce {
		s.closeStdin()
	}
}

// closeStdin ends the standard input. That of a terminal ends with a key.
func (s *shim) closeStdin() {
	if s.stdin != nil && s.screen == nil {
		s.stdin.Close()
	}
}
