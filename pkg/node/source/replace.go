//go:build !client

package source

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// ReplaceSeed puts another config in place of the one that the installer has left on the ESP, if
// it has. It overwrites the old text, which deleting would leave on the disk, also on the other
// disk of a mirror.
func ReplaceSeed(config []byte) error {
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if _, missing := os.Stat(origin.Device()); err != nil || missing != nil {
		return nil // not started from an ESP
	}
	partitions := []string{origin.Device()}
	for _, d := range mirror.Local.Status().Disks {
		if other := disk.Partition(d.Path, 1); d.Works() && other != partitions[0] {
			partitions = append(partitions, other)
		}
	}
	for _, partition := range partitions {
		err := esp.Mounted(partition, func(images string) error {
			return replaceSeed(filepath.Join(strings.TrimSuffix(images, esp.Folder), SeedDir), config)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func replaceSeed(dir string, config []byte) error {
	if err := overwrite(filepath.Join(dir, "vendor-data"), nil); err != nil {
		return err
	}
	return overwrite(filepath.Join(dir, "user-data"), config)
}

// overwrite fills what is left of an existing file with newlines.
func overwrite(name string, text []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // after the sync
	info, err := f.Stat()
	if err != nil {
		return err
	}
	padding := bytes.Repeat([]byte("\n"), max(0, int(info.Size())-len(text)))
	if _, err := f.Write(append(bytes.Clone(text), padding...)); err != nil {
		return err
	}
	return f.Sync()
}
