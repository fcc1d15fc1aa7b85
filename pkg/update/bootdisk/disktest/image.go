package disktest

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// A Release is a slot directory in memory.
type Release struct {
	Version                   string
	RootHash                  verity.Hash
	Root, Verity, UKI, Loader []byte
}

// ReadSlot reads a slot directory.
func ReadSlot(dir string) (r Release, err error) {
	var version, hash []byte
	for name, data := range map[string]*[]byte{
		"version": &version, "roothash": &hash, "root.erofs": &r.Root, "root.verity": &r.Verity, "corebox.efi": &r.UKI, "loader.efi": &r.Loader,
	} {
		*data, err = os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return r, err
		}
	}
	r.Version = strings.TrimSpace(string(version))
	r.RootHash, err = verity.ParseHash(strings.TrimSpace(string(hash)))
	return r, err
}

// MakeImage writes a sparse disk image with a slot directory installed in slot A.
func MakeImage(image, slotDir string) error {
	r, err := ReadSlot(slotDir)
	if err != nil {
		return err
	}
	return r.WriteImage(image)
}

// Layout describes a disk of the smallest size with the release in slot A.
func (r Release) Layout() layout.Disk {
	return layout.Disk{
		Size: layout.MinDisk, Sector: 512, Seed: r.RootHash[:],
		ESP:   layout.BootFiles(r.Loader, layout.Kernel(r.Version, r.UKI)),
		GRUB:  noise("grub", 4096),
		Slots: []layout.Slot{{Hash: r.RootHash, Root: Section(r.Root), Tree: Section(r.Verity)}},
	}
}

// WriteImage writes Layout to a sparse file.
func (r Release) WriteImage(image string) error {
	f, err := os.Create(image)
	if err != nil {
		return err
	}
	err = f.Truncate(layout.MinDisk)
	if err == nil {
		err = layout.Write(f, r.Layout())
	}
	return errors.Join(err, f.Close())
}

// Sizes returns what Begin needs to know.
func (r Release) Sizes() bootdisk.Sizes {
	return bootdisk.Sizes{Root: int64(len(r.Root)), Verity: int64(len(r.Verity)), UKI: int64(len(r.UKI))}
}

// Stage writes the release to the other slot of a disk and stages it.
func (r Release) Stage(d *bootdisk.Disk) error {
	root, tree, err := d.Begin(r.Sizes())
	if err != nil {
		return err
	}
	if _, err := root.WriteAt(r.Root, 0); err != nil {
		return err
	}
	if _, err := tree.WriteAt(r.Verity, 0); err != nil {
		return err
	}
	return d.Stage(r.Version, r.RootHash.String(), Section(r.UKI))
}

// Section returns a reader of all of data.
func Section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}
