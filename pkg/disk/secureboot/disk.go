package secureboot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
)

const maxProgram = 512 << 20

// SignDisk signs the bootloader and the kernel images of a raw disk image that has never been
// booted, and adds the keys for enrollment. It works IN PLACE: discard the file after an error.
// The disk then needs UEFI.
func (k *Keys) SignDisk(image string, o SignOptions) error {
	f, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot sign the disk image: %w", err)
	}
	files, err := openESP(f)
	if err == nil {
		err = k.signESP(files, o)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("cannot sign the disk image: %w", err)
	}
	return nil
}

// A partition is a part of a disk image. It is never synced: an unfinished image is of no use.
type partition struct {
	io.ReaderAt
	io.WriterAt
}

func (partition) Sync() error { return nil }

func openESP(f *os.File) (*fat.FS, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	table, err := gpt.Read(f, size, 512)
	if err != nil {
		return nil, err
	}
	p, ok := table.FindType(gpt.ESP)
	if !ok {
		return nil, errors.New("it has no EFI system partition")
	}
	return fat.Open(partition{io.NewSectionReader(f, p.Start, p.Size), io.NewOffsetWriter(f, p.Start)}, p.Size)
}

func (k *Keys) signESP(files *fat.FS, o SignOptions) error {
	if _, err := files.Stat(esp.Folder + "/slots.json"); err == nil {
		return errors.New("it is the disk of a node, which takes signed images as updates")
	}
	enrollment, err := k.EnrollmentFiles()
	if err != nil {
		return err
	}
	signUKI := func(image []byte) ([]byte, error) { return k.SignUKI(image, o) }
	if err := signAll(files, esp.Folder, signUKI); err != nil {
		return err
	}
	for _, dir := range []string{"EFI/BOOT", "EFI/systemd"} {
		if err := signAll(files, dir, k.SignProgram); err != nil {
			return err
		}
	}
	for _, file := range enrollment {
		if err := files.WriteFile(file.Path, file.Data); err != nil {
			return err
		}
	}
	if err := removeGRUB(files); err != nil {
		return err
	}
	return files.Repair()
}

func signAll(files *fat.FS, dir string, sign func([]byte) ([]byte, error)) error {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !strings.EqualFold(path.Ext(entry.Name), ".efi") {
			continue
		}
		name := dir + "/" + entry.Name
		data, err := files.ReadFile(name, maxProgram)
		if err != nil {
			return err
		}
		data, err = sign(data)
		if err != nil {
			return err
		}
		if err := files.WriteFile(name, data); err != nil {
			return err
		}
	}
	return nil
}

// removeGRUB takes away its script, and its notes on where the sections of the unsigned images were.
func removeGRUB(files *fat.FS) error {
	for _, name := range []string{grub.ScriptFile, esp.Folder + "/" + grub.StateName} {
		if _, err := files.Stat(name); err != nil {
			continue
		}
		entries, err := files.ReadDir(path.Dir(name))
		if err != nil {
			return err
		}
		entries = slices.DeleteFunc(entries, func(e fat.Entry) bool { return e.Is(path.Base(name)) })
		if err := files.WriteDir(path.Dir(name), entries); err != nil {
			return err
		}
	}
	return nil
}
