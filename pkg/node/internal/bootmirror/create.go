package bootmirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// createRequested makes the array that mirror.Request has asked for. The request goes last, so
// that a power cut repeats all of it.
func createRequested(ctx context.Context, root, bootDisk string) (created bool, err error) {
	err = withState(bootDisk, os.O_RDWR, func(d *disk.Disk, table *gpt.Table, state gpt.Partition) error {
		size, first := mirror.Requested(io.NewSectionReader(d, state.Start, state.Size))
		if size == 0 {
			return nil
		}
		created = true
		table.Partitions[slices.Index(table.Partitions, state)].Attributes |= mirror.Attribute
		if err := table.Write(d); err != nil {
			return err
		}
		partition := disk.Partition(bootDisk, state.Number)
		if err := overwrite(partition, mirror.MarkSize, make([]byte, mirror.DataOffset-mirror.MarkSize)); err != nil {
			return err
		}
		err := mdadm(ctx, root, "--create", mirror.Device, "--run", "--config=none", "--metadata=1.2", "--homehost=any", "--name=state",
			"--level=1", "--raid-devices=2", "--bitmap=internal",
			fmt.Sprintf("--data-offset=%dK", mirror.DataOffset>>10), fmt.Sprintf("--size=%dK", size>>10), partition, "missing")
		if err != nil {
			return err
		}
		if err := overwrite(mirror.Device, 0, first); err != nil {
			return err
		}
		return overwrite(partition, 0, make([]byte, mirror.MarkSize))
	})
	if err != nil && created {
		err = fmt.Errorf("cannot make the array: %w", err)
	}
	return created, err
}

func overwrite(device string, at int64, data []byte) error {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, at)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
