package bootdisk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// checkSignature refuses a program that the firmware would. It has to come first: systemd-boot
// does not fall back from such a kernel image, and the firmware then waits for a key press.
func (d *Disk) checkSignature(what string, program *io.SectionReader) error {
	if d.vars == nil {
		return nil
	}
	enforcing, err := secureboot.Enforcing(d.vars)
	if err != nil {
		return err
	}
	_, err = os.Stat(d.root + secureboot.EnrolledMark)
	enforcesNext := err == nil
	if !enforcing && !enforcesNext {
		return nil
	}
	firmware, err := secureboot.ReadFirmware(d.vars)
	if err != nil {
		return err
	}
	if err := firmware.Check(program); err != nil {
		return fmt.Errorf("%s is unusable: %w; see 'updatectl secure-boot status'", what, err)
	}
	return nil
}

// checkStored checks a slot's UKI again, because db and dbx may have changed since it was staged.
func (d *Disk) checkStored(v *view, s *slot) error {
	image, err := v.files.Reader(s.file)
	if err != nil {
		return err
	}
	return d.checkSignature("version "+s.image.Version, image)
}

// remainingEdit returns what must be done to a UKI so that it has an edit. A signed one cannot be
// changed, so it must have been signed with the edit.
func remainingEdit(image *io.SectionReader, edit kargs.Edit) (kargs.Edit, error) {
	if edit.Empty() || !secureboot.HasSignature(image) {
		return edit, nil
	}
	line, _, _ := strings.Cut(sdboot.Inspect(image).CommandLine, kargs.SignedEnd)
	if edit.InEffect(line) {
		return kargs.Edit{}, nil
	}
	return edit, fmt.Errorf("the kernel image is signed, so it cannot boot %v; sign a release with these arguments", edit)
}

// A Program is a file on the ESP that a boot may start, with the fields Name and Data.
type Program = secureboot.Program

// Programs returns the copies of the bootloader, and the UKIs of the slots that boot or stand by.
func (d *Disk) Programs() (programs []Program, err error) {
	err = d.read(func(v *view) error {
		programs, err = v.loaders()
		if err != nil {
			return err
		}
		for _, s := range []*slot{v.running, v.other} {
			if s != v.running && s.status != Good && s.status != Trial {
				continue
			}
			data, err := v.files.Reader(s.file)
			if err != nil {
				return err
			}
			programs = append(programs, Program{Name: "version " + s.image.Version, Data: data})
		}
		return nil
	})
	return programs, err
}

// loaders returns the copies of the bootloader.
func (v *view) loaders() (programs []Program, err error) {
	a := v.running.image.Arch
	for _, path := range []string{a.SystemdBootFile(), a.DefaultBootFile()} {
		file, err := v.files.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		data, err := v.files.Reader(file)
		if err != nil {
			return nil, err
		}
		programs = append(programs, Program{Name: path, Data: data})
	}
	return programs, nil
}

// LoaderFor returns the bootloader to install with a UKI on another disk: for a signed UKI that of
// this disk, because the copy in the root is never signed, and otherwise that copy.
func (d *Disk) LoaderFor(uki *io.SectionReader, rootsCopy []byte) ([]byte, error) {
	if !secureboot.HasSignature(uki) {
		return rootsCopy, nil
	}
	const maxLoader = 16 << 20
	var loader []byte
	err := d.read(func(v *view) (err error) {
		loader, err = v.files.ReadFile(v.running.image.Arch.DefaultBootFile(), maxLoader)
		return err
	})
	return loader, err
}
