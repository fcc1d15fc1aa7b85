// Package fallocate is the applet fallocate.
package fallocate

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Main gives a file room on its disk, or takes it away.
func Main(c *cli.Call) error {
	var keep, punch, zero, collapse, insert bool
	var length, offset uint64
	o := c.Options("FILE", "fallocate -l 1G /var/swap\nfallocate -p -o 4K -l 8K image")
	number := func(to *uint64) func(string) error {
		return func(s string) (err error) { *to, err = size.Parse(s); return err }
	}
	o.Func(number(&length), 'l', "length", "SIZE", "length of the range")
	o.Func(number(&offset), 'o', "offset", "SIZE", "offset of the range (default: 0)")
	o.Flag(&keep, 'n', "keep-size", "keep the file size")
	o.Flag(&punch, 'p', "punch-hole", "punch a hole: deallocate the range")
	o.Flag(&zero, 'z', "zero-range", "zero the range")
	o.Flag(&collapse, 'c', "collapse-range", "remove the range from the file")
	o.Flag(&insert, 'i', "insert-range", "insert a hole, shifting the following data")
	files, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(files) != 1:
		return cli.Usagef("expected one file, got %d", len(files))
	case length == 0:
		return cli.Usagef("missing length: pass -l with a size greater than 0")
	}
	mode, flags := uint32(0), os.O_RDWR|os.O_CREATE
	if keep {
		mode |= unix.FALLOC_FL_KEEP_SIZE
	}
	switch {
	case punch:
		mode, flags = unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, os.O_RDWR
	case zero:
		mode |= unix.FALLOC_FL_ZERO_RANGE
	case collapse:
		mode, flags = unix.FALLOC_FL_COLLAPSE_RANGE, os.O_RDWR
	case insert:
		mode, flags = unix.FALLOC_FL_INSERT_RANGE, os.O_RDWR
	}
	file, err := os.OpenFile(files[0], flags, 0o666)
	if err != nil {
		return cli.Cannot("open", files[0], err)
	}
	err = unix.Fallocate(int(file.Fd()), mode, int64(offset), int64(length))
	if err != nil {
		err = cli.Cannot("allocate space for", files[0], err)
	}
	return errors.Join(err, file.Close())
}
