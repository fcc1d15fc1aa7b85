package secureboot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// A Slot is a slot directory, as the image builder writes it, whose programs are signed.
type Slot struct {
	Dir         string
	UKI, Loader []byte
	keys        *Keys
}

// SignSlot makes the empty directory to a signed slot directory. What it does not sign is linked.
func (k *Keys) SignSlot(from, to string, o SignOptions) (Slot, error) {
	from, err := filepath.Abs(from)
	if err != nil {
		return Slot{}, err
	}
	rewrite := func(name string, sign func([]byte) ([]byte, error)) ([]byte, error) {
		data, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return nil, fmt.Errorf("cannot sign the release: %w", err)
		}
		data, err = sign(data)
		if err != nil {
			return nil, err
		}
		return data, os.WriteFile(filepath.Join(to, name), data, 0o644)
	}
	s := Slot{Dir: to, keys: k}
	s.UKI, err = rewrite("corebox.efi", func(image []byte) ([]byte, error) { return k.SignUKI(image, o) })
	if err != nil {
		return s, err
	}
	s.Loader, err = rewrite("loader.efi", k.SignProgram)
	if err != nil {
		return s, err
	}
	for _, name := range []string{"version", "roothash", "root.erofs", "root.verity", "extensions"} {
		if _, err := os.Stat(filepath.Join(from, name)); err != nil && name == "extensions" {
			continue
		}
		if err := os.Symlink(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return s, fmt.Errorf("cannot sign the release: %w", err)
		}
	}
	return s, nil
}

// WriteDisk creates a sparse raw disk image for UEFI, with the slot and the keys for enrollment.
func (s Slot) WriteDisk(image string) error {
	if err := s.writeDisk(image); err != nil {
		return fmt.Errorf("cannot write %s: %w", image, err)
	}
	return nil
}

func (s Slot) writeDisk(image string) error {
	enrollment, err := s.keys.EnrollmentFiles()
	if err != nil {
		return err
	}
	parts := map[string]*io.SectionReader{}
	for _, name := range []string{"version", "roothash", "root.erofs", "root.verity"} {
		f, err := os.Open(filepath.Join(s.Dir, name))
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		size, err := f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		parts[name] = io.NewSectionReader(f, 0, size)
	}
	version, err := io.ReadAll(parts["version"])
	if err != nil {
		return err
	}
	text, err := io.ReadAll(parts["roothash"])
	if err != nil {
		return err
	}
	hash, err := verity.ParseHash(strings.TrimSpace(string(text)))
	if err != nil {
		return err
	}
	return create(image, layout.Disk{
		Size: layout.MinDisk, Sector: 512, Seed: hash[:], KernelsLast: true,
		ESP:   append(layout.BootFiles(s.Loader, layout.Kernel(strings.TrimSpace(string(version)), s.UKI)), enrollment...),
		Slots: []layout.Slot{{Hash: hash, Root: parts["root.erofs"], Tree: parts["root.verity"]}},
	})
}

// create gives the image its name only when it is whole.
func create(image string, disk layout.Disk) error {
	f, err := os.CreateTemp(filepath.Dir(image), ".disk-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	err = f.Truncate(disk.Size)
	if err == nil {
		err = layout.Write(f, disk)
	}
	if err == nil {
		err = f.Chmod(0o644)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), image); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(image))
}
