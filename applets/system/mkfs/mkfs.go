// Package mkfs is the applet mkfs.ext4.
package mkfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
)

// Ext4 formats a block device of at least 256 MiB.
func Ext4(c *cli.Call) error {
	options := mkfs.Options{UUID: gpt.RandomGUID()}
	var force, quiet bool
	o := c.Options("DEVICE", "mkfs.ext4 -L data /dev/vdb")
	o.Value(&options.Label, 'L', "", "LABEL", "set the label, up to 16 bytes")
	o.Func(func(text string) (err error) { options.UUID, err = gpt.ParseGUID(text); return err }, 'U', "", "UUID", "set the UUID")
	o.Func(func(text string) (err error) {
		options.Reserved, err = parseReserved(text)
		return err
	}, 'm', "", "PERCENT", "reserve this share of the blocks for root (default: 1)")
	o.Flag(&force, 'F', "", "erase an existing filesystem or partition table")
	o.Flag(&quiet, 'q', "", "print nothing")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) != 1:
		return cli.Usagef("cannot format: name one device")
	case len(options.Label) > 16:
		return cli.Usagef("cannot use a label of more than 16 bytes")
	}
	device := operands[0]
	if err = checkDevice(device, force); err == nil {
		err = mkfs.Ext4(device, options)
	}
	if err != nil {
		return cli.Cannot("format", device, err)
	}
	if !quiet {
		_, err = fmt.Fprintf(c.Out, "Filesystem UUID: %v\n", gpt.GUID(options.UUID))
	}
	return err
}

func parseReserved(text string) (*uint8, error) {
	percent, err := strconv.ParseUint(text, 10, 8)
	if err != nil || percent > 50 {
		return nil, errors.New("use a whole number from 0 to 50")
	}
	return new(uint8(percent)), nil
}

func checkDevice(device string, force bool) error {
	if info, err := os.Stat(device); err == nil && info.Mode().Type() != os.ModeDevice {
		return errors.New("not a block device; attach a file with losetup first")
	}
	f, err := os.Open(device)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if content, err := blkid.Probe(f); !force && (err != nil || content.Type+content.Table != "") {
		return fmt.Errorf("it holds %s; -F erases that", cmp.Or(content.Type, content.Table, "data"))
	}
	return nil
}
