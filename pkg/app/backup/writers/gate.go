package writers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// This file has each process wait as it opens a file, until it is identified. So whoever creates a file or writes to one is
// known, however soon it exits. Each open is allowed, by the kernel if this process dies.

const openEvents = unix.FAN_OPEN_PERM | unix.FAN_EVENT_ON_CHILD

// A gate is a second fanotify group, because one that reports names cannot hold a process.
type gate struct {
	group int
	file  *os.File
}

func openGate() (gate, error) {
	const flags = unix.FAN_CLASS_CONTENT | unix.FAN_CLOEXEC | unix.FAN_NONBLOCK | unix.FAN_UNLIMITED_QUEUE | unix.FAN_UNLIMITED_MARKS
	group, err := unix.FanotifyInit(flags, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC)
	if err != nil {
		return gate{}, fmt.Errorf("cannot use fanotify: %w", err)
	}
	return gate{group, os.NewFile(uintptr(group), "fanotify")}, nil
}

// admit returns when the gate's file is closed.
func (g gate) admit(known *identities) {
	buffer := make([]byte, 4<<10)
	for {
		size, err := g.file.Read(buffer) // any other error is about one event
		if errors.Is(err, os.ErrClosed) {
			return
		}
		for rest := buffer[:size]; len(rest) > 0; {
			var e unix.FanotifyEventMetadata
			length, err := binary.Decode(rest, binary.NativeEndian, &e)
			if err != nil {
				break
			}
			rest = rest[length:]
			known.of(e.Pid)
			_ = unix.Close(int(e.Fd)) // FIRST, or the process would find a reader at a FIFO. The response needs only the number

			_ = binary.Write(g.file, binary.NativeEndian, unix.FanotifyResponse{Fd: e.Fd, Response: unix.FAN_ALLOW}) // the process may have been killed
		}
	}
}
