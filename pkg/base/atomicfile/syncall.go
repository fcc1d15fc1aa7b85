//go:build !client

package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// SyncAll makes everything last that is in the file system of a directory.
func SyncAll(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	return unix.Syncfs(int(d.Fd()))
}
