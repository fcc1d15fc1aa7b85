//go:build !client

package esp

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
)

// Mounted calls use with the folder of images on the ESP at device, writable. The file
// system is mounted in a mount namespace of its own and only while use runs, so that a
// crash of anything else cannot hurt it. use must do its work in the calling goroutine.
func Mounted(device string, use func(folder string) error) error {
	return thread.Run(func() error { return mounted(device, use) })
}

func mounted(device string, use func(folder string) error) (err error) {
	const point = "/run/corebox/esp"
	if err := os.MkdirAll(point, 0o700); err != nil {
		return fmt.Errorf("cannot create a mount point for the ESP: %w", err)
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("cannot create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("cannot make the mount namespace private: %w", err)
	}
	if err := unix.Mount(device, point, "vfat", unix.MS_NODEV|unix.MS_NOSUID|unix.MS_NOEXEC|unix.MS_SYNCHRONOUS, "umask=0077"); err != nil {
		return fmt.Errorf("cannot mount the ESP %s: %w; this node keeps running, but cannot boot again until that partition is copied from a node with the same version", device, err)
	}
	defer func() {
		// The unmount writes what is left: an error here is one of the write.
		if unmountErr := unix.Unmount(point, 0); err == nil && unmountErr != nil {
			err = fmt.Errorf("cannot unmount the ESP: %w", unmountErr)
		}
	}()
	return use(filepath.Join(point, Folder))
}
