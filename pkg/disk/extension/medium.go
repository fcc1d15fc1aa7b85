//go:build !client

package extension

import (
	"io"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// ESPDir has the images that came with an installation.
const ESPDir = "corebox-extensions"

// FromMedium passes an image that came with the node to use: from the ISO on a live node, and else
// from the ESP. The bytes are NOT verified. The error is fs.ErrNotExist if there is none.
func FromMedium(e Extension, use func(image io.Reader) error) error {
	if live.Active() {
		return fromISO(e, use)
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil {
		return fs.ErrNotExist // not started from an ESP
	}
	return fromESP(origin.Device(), e, use)
}

func fromESP(device string, e Extension, use func(io.Reader) error) error {
	partition, err := os.Open(device)
	if err != nil {
		return err
	}
	defer func() { _ = partition.Close() }()
	size, err := partition.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	files, err := fat.Open(partition, size)
	if err != nil {
		return err
	}
	entry, err := files.Stat(ESPDir + "/" + e.StoredName())
	if err != nil {
		return err
	}
	image, err := files.Reader(entry)
	if err != nil {
		return err
	}
	return use(image)
}

// fromISO takes any ISO that has the image, since the hash decides.
func fromISO(e Extension, use func(io.Reader) error) error {
	devices, err := block.Host().Devices()
	if err != nil {
		return err
	}
	for _, d := range devices {
		if d.Kind != "disk" && d.Kind != "rom" {
			continue
		}
		drive, err := os.Open(d.Path)
		if err != nil {
			continue
		}
		defer func() { _ = drive.Close() }()
		files, _ := live.ReadISO(drive) // most drives hold something else
		if image := files[e.StoredName()]; image != nil {
			return use(image)
		}
	}
	return fs.ErrNotExist
}
