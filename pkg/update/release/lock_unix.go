//go:build unix

package release

import (
	"os"

	"golang.org/x/sys/unix"
)

// lockExclusively waits for a file's lock, which lasts until the file is closed.
func lockExclusively(f *os.File) (err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
	}
	return err
}
