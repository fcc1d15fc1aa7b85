package release

import (
	"os"

	"golang.org/x/sys/windows"
)

// lockExclusively waits for a file's lock, which lasts until the file is closed.
func lockExclusively(f *os.File) error {
	return windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK, 0, 1, 0, new(windows.Overlapped))
}
