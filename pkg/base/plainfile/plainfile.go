// Package plainfile opens files and lists directories for tools that read or write thousands of them. os.OpenFile offers each to the runtime's
// poller, which takes five more system calls. Without it, a file has no deadlines.
package plainfile

import (
	"os"
	"syscall"
)

// Open is like os.Open.
func Open(name string) (*os.File, error) { return OpenFile(name, os.O_RDONLY, 0) }

// OpenFile is like os.OpenFile, with only the permissions of the mode.
func OpenFile(name string, flags int, mode os.FileMode) (*os.File, error) {
	return opened(name, func() (int, error) {
		fd, err := syscall.Open(name, flags|syscall.O_CLOEXEC, uint32(mode.Perm()))
		return int(fd), err // it is a handle on Windows
	})
}

func opened(name string, open func() (fd int, err error)) (*os.File, error) {
	for {
		fd, err := open()
		switch err {
		case nil:
			return os.NewFile(uintptr(fd), name), nil
		case syscall.EINTR:
		default:
			return nil, &os.PathError{Op: "open", Path: name, Err: err}
		}
	}
}
