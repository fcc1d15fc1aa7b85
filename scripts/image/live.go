package main

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

// exportLive makes corebox.iso or the directory netboot of the slot, unless they are up to date.
func (b *builder) exportLive(s *base, format string) error {
	target, witness := filepath.Join(b.out, "corebox.iso"), ""
	if format == "netboot" {
		target, witness = filepath.Join(b.out, "netboot"), liveimage.EFI
	}
	if !newer(b.made(), filepath.Join(target, witness)) {
		return nil
	}
	files, err := b.liveFiles(s)
	if err != nil {
		return err
	}
	if format == "netboot" {
		err = files.WriteDirectory(target, liveimage.Boot{}, nil)
	} else {
		err = files.WriteISO(target, liveimage.Boot{}, nil)
	}
	if err != nil {
		return err
	}
	b.say("%s", target)
	return nil
}

func (b *builder) liveFiles(s *base) (*liveimage.Files, error) {
	slot, kernel, err := openSlot(filepath.Join(b.out, "slot"))
	if err != nil {
		return nil, err
	}
	tree, err := b.system(s)
	if err != nil {
		return nil, fmt.Errorf("cannot assemble the root file system: %w", err)
	}
	release := liveimage.Release{Version: b.version, UKI: kernel.Data, Root: slot.Root, Tree: slot.Tree}
	release.ReadFile = func(name string) ([]byte, error) {
		file, ok := tree.Get(tree.Resolve(name))
		if !ok {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		return file.Contents()
	}
	if b.arch.HasBIOS() {
		release.GRUB, err = s.grubForISO()
		if err != nil {
			return nil, err
		}
	}
	files, err := liveimage.Build(release)
	if err != nil {
		return nil, err
	}
	images, err := b.extensionImages()
	for name, data := range images {
		files.AddExtension(name, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
	}
	return files, err
}

// grubForISO returns the value of liveimage.Release.GRUB. It has all modules of a disk's GRUB,
// because it runs the script of a disk that the ISO has installed.
func (s *base) grubForISO() ([]byte, error) {
	return s.buildGRUB("GRUB for the ISO", "boot_hybrid.img", "--format=i386-pc-eltorito", "--prefix=/", "iso9660", "search")
}
