// Package mkswap is the applet mkswap.
package mkswap

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"uuid"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/swap"
)

type request struct {
	uuid         uuid.UUID
	label        string
	size         int64 // 0 for all
	force, quiet bool
	create       bool
}

// Main formats a device or file as a swap area.
func Main(c *cli.Call) error {
	r := request{uuid: uuid.NewV4()}
	o := c.Options("DEVICE|FILE [KIB]", "fallocate -l 1G /var/swap && chmod 600 /var/swap && mkswap /var/swap")
	o.Value(&r.label, 'L', "label", "LABEL", "label, at most 16 bytes")
	o.Func(func(text string) error {
		id, err := uuid.Parse(strings.ReplaceAll(text, "-", ""))
		if err != nil {
			return errors.New("it is not a UUID")
		}
		r.uuid = id
		return nil
	}, 'U', "uuid", "UUID", "UUID (default: random)")
	o.Flag(&r.force, 'f', "force", "overwrite a partition table")
	o.Flag(&r.quiet, 'q', "quiet", "print nothing on success")
	o.Flag(&r.create, 'F', "file", "create the swap file, with mode 0600 and the size of --size")
	o.Func(func(text string) error {
		bytes, err := size.Parse(text)
		r.size = int64(min(bytes, math.MaxInt64))
		return err
	}, 's', "size", "SIZE", "size of the swap area, as in 1G")
	args, err := o.Parse()
	if err != nil {
		return err
	}
	if len(args) == 2 {
		if r.size, err = strconv.ParseInt(args[1], 10, 53); err != nil || r.size <= 0 {
			return cli.Usagef("cannot read %q as a size in KiB", args[1])
		}
		r.size <<= 10
	} else if len(args) != 1 {
		return cli.Usagef("cannot format %d devices; name one", len(args))
	}
	if r.create {
		if err := r.allocate(args[0]); err != nil {
			return cli.Cannot("create", args[0], err)
		}
	}
	f, err := os.OpenFile(args[0], os.O_RDWR|unix.O_EXCL, 0) // fails for a device in use
	if err != nil {
		return cli.Cannot("open", args[0], err)
	}
	usable, err := r.format(f)
	if err = cmp.Or(err, f.Close()); err != nil {
		return cli.Cannot("format", args[0], err)
	}
	if r.quiet {
		return nil
	}
	label := "no label"
	if r.label != "" {
		label = "LABEL=" + r.label
	}
	_, err = fmt.Fprintf(c.Out, "Setting up swapspace version 1, size = %d KiB (%d bytes)\n%s, UUID=%s\n", usable>>10, usable, label, r.uuid)
	return err
}

// allocate makes or enlarges a file without holes. It never shortens one.
func (r request) allocate(name string) error {
	if r.size == 0 {
		return errors.New("--file needs --size")
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	err = f.Chmod(0o600)
	if err == nil {
		err = unix.Fallocate(int(f.Fd()), 0, 0, r.size)
	}
	return errors.Join(err, f.Close())
}

func (r request) format(f *os.File) (int64, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if r.size > size {
		return 0, fmt.Errorf("it has only %d KiB", size>>10)
	}
	if table, err := blkid.ReadTable(f); err != nil {
		return 0, err
	} else if table.Type != "" && !r.force {
		return 0, errors.New("it has a partition table; --force overwrites that")
	}
	return swap.Format(f, cmp.Or(r.size, size), r.uuid, r.label)
}
