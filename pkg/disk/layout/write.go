package layout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
)

// Epoch is the time of all files on the ESP.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// BootFiles returns the contents of an ESP: systemd-boot where firmware looks for it, its
// configuration, and kernels below EFI/Linux. The oldest of them is the last resort.
func BootFiles(loader []byte, kernels ...fat.File) []fat.File {
	a, _ := arch.OfEFI(bytes.NewReader(loader)) // x86-64 unless the loader says otherwise
	files := append([]fat.File{
		{Path: a.DefaultBootFile(), Data: loader},
		{Path: a.SystemdBootFile(), Data: loader},
		// The menu comes up while a key is held. Nobody changes a command line there.
		{Path: "loader/loader.conf", Data: []byte("timeout 0\neditor no\n")},
	}, kernels...)
	var versions []string
	for _, kernel := range kernels {
		if e, ok := esp.ParseEntry(path.Base(kernel.Path)); ok {
			versions = append(versions, e.Version)
		}
	}
	if len(versions) == 0 {
		return files
	}
	return append(files, fat.File{Path: esp.LastResortFile, Data: esp.LastResort(slices.MinFunc(versions, esp.CompareVersions))})
}

// Kernel is a version's kernel as it stands on the ESP, with a full boot counter.
func Kernel(version string, image []byte) fat.File {
	return fat.File{Path: esp.Folder + "/" + esp.Entry{Version: version}.Armed().String(), Data: image}
}

// Wipe takes away what an earlier life of a disk has left at its ends: partition tables.
func Wipe(w io.WriterAt, size int64) error {
	zeros := make([]byte, gpt.Align)
	for _, at := range []int64{0, size - gpt.Align} {
		if _, err := w.WriteAt(zeros, at); err != nil {
			return fmt.Errorf("cannot wipe the old partition table: %w", err)
		}
	}
	return nil
}

// Write fills a disk that has no partition table. The new one comes last: until then there
// is no corebox on it. STATE is given up, so that the first boot makes a new one.
func Write(w Target, d Disk) error {
	table, err := d.table()
	if err != nil {
		return err
	}
	for i, slot := range d.Slots {
		if slot.Root.Size() > RootSize || slot.Tree.Size() > VeritySize {
			return fmt.Errorf("cannot fit a root of %d MiB into a slot of %d", slot.Root.Size()>>20, RootSize>>20)
		}
		for at, content := range []*io.SectionReader{slot.Root, slot.Tree} {
			p := table.Partitions[1+2*i+at]
			if err := copyTo(w, p.Start, content); err != nil {
				return fmt.Errorf("cannot write %s: %w", p.Name, err)
			}
		}
	}
	boot, state := table.Partitions[0], table.Partitions[len(table.Partitions)-1]
	id := ID(d.Seed, "ESP serial")
	volume := fat.Volume{Size: boot.Size, Sector: d.Sector, Label: "ESP", Serial: binary.LittleEndian.Uint32(id[:]), Time: Epoch}
	volume.LargeFilesLast = d.KernelsLast
	files, err := d.Files()
	if err != nil {
		return err
	}
	if err := fat.Format(part{w, boot.Start}, volume, files); err != nil {
		return fmt.Errorf("cannot write the ESP: %w", err)
	}
	if d.BootsFromBIOS() {
		if err := grub.Install(w, d.GRUB); err != nil {
			return err
		}
	}
	if err := ext4.Claim(part{w, state.Start}); err != nil { // syncs all that was written so far
		return fmt.Errorf("cannot erase STATE: %w", err)
	}
	return table.Write(w)
}

// Check reads back every byte that Write has written.
func Check(r io.ReaderAt, d Disk) error { return Write(checker{r}, d) }

// A checker compares instead of writing.
type checker struct{ io.ReaderAt }

func (c checker) WriteAt(b []byte, at int64) (int, error) {
	there := make([]byte, len(b))
	if n, err := c.ReadAt(there, at); n < len(b) {
		return 0, err
	}
	if !bytes.Equal(b, there) {
		return 0, fmt.Errorf("%w near byte %d", ErrDifferent, at)
	}
	return len(b), nil
}

func (c checker) Sync() error { return nil }

// ErrDifferent is what Check returns when a disk does not hold what was written to it.
var ErrDifferent = errors.New("the disk does not return what was written")

// copyTo writes all of r, and leaves out blocks of zeros where w has them already: files
// stay sparse.
func copyTo(w Target, at int64, r *io.SectionReader) error {
	if _, err := r.Seek(0, io.SeekStart); err != nil {
		return err
	}
	block, old := make([]byte, 1<<20), make([]byte, 1<<20)
	for {
		n, err := io.ReadFull(r, block)
		if n > 0 && !(zero(block[:n]) && same(w, old[:n], at)) {
			if _, err := w.WriteAt(block[:n], at); err != nil {
				return err
			}
		}
		at += int64(n)
		switch err {
		case nil:
		case io.EOF, io.ErrUnexpectedEOF:
			return nil
		default:
			return err
		}
	}
}

func same(r io.ReaderAt, old []byte, at int64) bool {
	_, err := r.ReadAt(old, at)
	return err == nil && zero(old)
}

func zero(b []byte) bool {
	return bytes.Count(b, []byte{0}) == len(b)
}

// part is a disk from a byte on.
type part struct {
	Target
	at int64
}

func (p part) ReadAt(b []byte, at int64) (int, error)  { return p.Target.ReadAt(b, p.at+at) }
func (p part) WriteAt(b []byte, at int64) (int, error) { return p.Target.WriteAt(b, p.at+at) }
