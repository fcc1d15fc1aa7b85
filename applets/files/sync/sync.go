// Package sync is the applet sync.
package sync

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main waits until what was written is on disk.
func Main(c *cli.Call) error {
	var data, fileSystem bool
	o := c.Options("[FILE...]", "sync\nsync /var/lib/important")
	o.Flag(&data, 'd', "data", "sync only file data, not metadata")
	o.Flag(&fileSystem, 'f', "file-system", "sync the file systems that contain the files")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) == 0 {
		if data {
			return cli.Usagef("option -d needs a file")
		}
		unix.Sync()
		return nil
	}
	call := unix.Fsync
	switch {
	case fileSystem && data:
		return cli.Usagef("cannot combine -d and -f")
	case fileSystem:
		call = unix.Syncfs
	case data:
		call = unix.Fdatasync
	}
	for _, name := range files {
		// Without O_NONBLOCK a named pipe would wait for a writer.
		f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			c.Warn(cli.Cannot("open", name, err))
			continue
		}
		if err := call(int(f.Fd())); err != nil {
			c.Warn(cli.Cannot("sync", name, err))
		}
		f.Close()
	}
	return nil
}
