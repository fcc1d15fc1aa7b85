package main

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
	dir, err := s.dir("grub-pc-bin")
	if err != nil {
		return nil, err
	}
	modules := filepath.Join(dir, "usr/lib/grub/i386-pc")
	mbr, err := os.ReadFile(filepath.Join(modules, "boot_hybrid.img"))
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp("", "corebox-grub")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	output := filepath.Join(scratch, "grub.img")
	options := []string{"--format=i386-pc-eltorito", "--directory=" + modules, "--prefix=/", "--output=" + output, "iso9660", "search"}
	if _, err := s.tool("usr/bin/grub-mkimage", "grub-mkimage", slices.Concat(options, strings.Fields(grubModules))...); err != nil {
		return nil, fmt.Errorf("cannot build GRUB for the ISO: %w", err)
	}
	image, err := os.ReadFile(output)
	return append(mbr, image...), err
}
