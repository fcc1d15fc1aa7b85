package disks

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
)

// Apply partitions and formats, and mounts the filesystems that have a path so that the
// config's files go onto them. Call Unmount afterwards, also on an error. settle waits for
// udev, which reads a table again, removing the partitions for a moment, after a write.
func (w *Work) Apply(settle func()) error {
	for _, t := range w.tables {
		if err := with(t.device, os.O_RDWR, t.write); err != nil {
			return fmt.Errorf("cannot partition %s: %w", t.given, err)
		}
		settle()
	}
	slices.SortStableFunc(w.volumes, func(a, b volume) int { return cmp.Compare(value(a.Path), value(b.Path)) })
	for _, v := range w.volumes {
		if err := v.format(); err != nil {
			return fmt.Errorf("cannot format %s: %w", v.Device, err)
		}
		if err := w.mount(v); err != nil {
			return fmt.Errorf("cannot mount %s: %w", v.Device, err)
		}
	}
	return nil
}

func (t table) write(d *disk.Disk) error {
	// The lock keeps udev from probing meanwhile: systemd.io/BLOCK_DEVICE_LOCKING.
	err := unix.Flock(int(d.Fd()), unix.LOCK_EX)
	if err == nil && t.fresh {
		err = layout.Wipe(d, d.Size)
	}
	if err == nil {
		err = t.Write(d)
	}
	if err != nil {
		return err
	}
	return d.Reread()
}

func (v volume) format() error {
	options := mkfs.Options{Label: value(v.Label), UUID: guidOr(v.UUID, randomGUID())}
	switch {
	case !v.create:
		return nil
	case *v.Format == "swap":
		return with(v.Device, os.O_RDWR, func(d *disk.Disk) error { return mkfs.Swap(d.File, d.Size, options) })
	}
	return mkfs.Ext4(v.Device, options)
}

func (w *Work) mount(v volume) error {
	path := value(v.Path)
	if path == "" {
		return nil
	}
	options := "defaults"
	for _, option := range v.MountOptions {
		options += "," + string(option)
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	if output, err := exec.Command("mount", "-t", "ext4", "-o", options, v.Device, path).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output)))
	}
	w.mounted = append(w.mounted, path)
	return nil
}

// Unmount undoes Apply's mounts. From then on mount units decide what is mounted.
func (w *Work) Unmount() (err error) {
	for _, path := range slices.Backward(w.mounted) {
		err = errors.Join(err, unix.Unmount(path, 0))
	}
	w.mounted = nil
	return err
}
