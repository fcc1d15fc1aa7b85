package liveimage

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// WriteISO writes a hybrid ISO, for CD drives and USB sticks. A config may be nil. With one, only
// the file's owner can read the ISO.
func (f *Files) WriteISO(path string, b Boot, config []byte) error {
	r, err := f.iso(b, config)
	if err != nil {
		return err
	}
	mode := os.FileMode(0o644)
	if config != nil {
		mode = 0o600
	}
	return replace(path, mode, r)
}

func (f *Files) iso(b Boot, config []byte) (io.Reader, error) {
	if b.URL != "" || b.MAC != "" {
		return nil, errors.New("cannot make an ISO that downloads its root")
	}
	if f.Arch.HasBIOS() && f.grub == nil {
		return nil, errors.New("cannot make an ISO of network boot files, which lack GRUB; start from the release's ISO")
	}
	id, err := f.mediumID(b, config)
	if err != nil {
		return nil, err
	}
	arguments, err := b.arguments(live.FromISO + id)
	if err != nil {
		return nil, err
	}
	efi, err := f.efi.with(arguments)
	if err != nil {
		return nil, err
	}
	v := newVolume()
	v.addFile(live.MediumID, inMemory([]byte(id)))
	if config != nil {
		v.addFile(live.Config, inMemory(config))
	}
	if f.grub != nil {
		script, err := f.grubScript(b, arguments)
		if err != nil {
			return nil, err
		}
		v.addFile(grubScriptName, inMemory(script))
		v.addGRUB(f.grub)
	}
	v.addFile(live.Tree, f.tree)
	v.addFile(live.Root, f.root)
	v.addFile(live.UKI, f.uki)
	for _, name := range slices.Sorted(maps.Keys(f.extensions)) {
		v.addFile(name, f.extensions[name])
	}
	if err := v.addESP(f.Arch.DefaultBootFile(), efi); err != nil {
		return nil, err
	}
	return v.finish(), nil
}

// mediumID tells this ISO from every other that may be attached to the same host.
func (f *Files) mediumID(b Boot, config []byte) (string, error) {
	arguments, err := b.arguments(live.FromISO)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d %s", f.efi.arguments, arguments, f.uki.Size(), config))
	return fmt.Sprintf("%x", sum[:8]), nil
}

// A volume is an ISO 9660 file system that is put together from its start to its end.
type volume struct {
	header  []byte // up to the first file
	parts   []io.Reader
	sectors int64
	files   []isoFile

	grub, esp isoFile // the boot images; zero if there is none
}

type isoFile struct {
	name         string
	sector, size int64
}

func newVolume() *volume {
	v := &volume{header: make([]byte, firstFileSector*live.ISOSector)}
	v.append(inMemory(v.header))
	return v
}

// append adds data from the next sector on, and returns that.
func (v *volume) append(data *io.SectionReader) (sector int64) {
	padding := -data.Size() & (live.ISOSector - 1)
	v.parts = append(v.parts, reopen(data), bytes.NewReader(make([]byte, padding)))
	sector = v.sectors
	v.sectors += (data.Size() + padding) / live.ISOSector
	return sector
}

func (v *volume) addFile(name string, data *io.SectionReader) isoFile {
	file := isoFile{name, v.append(data), data.Size()}
	v.files = append(v.files, file)
	return file
}

// addESP adds the partition with the live image, which is a file of the ISO too. It comes LAST,
// because El Torito cannot give a size above 32 MiB, and firmware then takes the rest of the volume.
func (v *volume) addESP(path string, efi *io.SectionReader) error {
	head, total, err := espAround(path, efi.Size())
	if err != nil {
		return err
	}
	v.esp = isoFile{sector: v.append(inMemory(head)), size: total}
	v.addFile(EFI, efi)
	const readAhead = 150 // sectors that a CD drive may want beyond the last one that is read
	rest := v.esp.sector + total/live.ISOSector + readAhead - v.sectors
	v.append(inMemory(make([]byte, rest*live.ISOSector)))
	return nil
}

func (v *volume) finish() io.Reader {
	v.putPartitionTable()
	v.putDescriptors()
	v.putCatalog()
	v.putDirectory()
	return io.MultiReader(v.parts...)
}
