package bulk

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// widenPipe lets a file hold several pieces, if it is a pipe. A narrow pipe works too, so errors do not matter.
func widenPipe(file syscall.Conn) {
	conn, err := file.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, 4*MaxPiece) })
}
