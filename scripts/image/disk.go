package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// disk writes corebox.raw with the slot that was built in A, and the images made of it.
func (b *builder) disk(s *base) error {
	loader, err := os.ReadFile(filepath.Join(b.out, "slot/loader.efi"))
	if err != nil {
		return err
	}
	folders := []string{filepath.Join(b.out, "slot")}
	if b.slotB != "" {
		folders = append(folders, filepath.Join(b.slotB, "slot"))
	}
	d := layout.Disk{Size: layout.MinDisk, Sector: 512, KernelsLast: true}
	var kernels []fat.File
	for _, dir := range folders {
		slot, kernel, err := openSlot(dir)
		if err != nil {
			return fmt.Errorf("cannot use the slot in %s: %w", dir, err)
		}
		d.Slots, kernels = append(d.Slots, slot), append(kernels, kernel)
		d.Seed = append(d.Seed, slot.Hash[:]...)
	}
	d.ESP = layout.BootFiles(loader, kernels...)
	if b.updates.url == "" { // the node has nowhere else to get them
		images, err := b.extensionImages()
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(images)) {
			d.ESP = append(d.ESP, fat.File{Path: "corebox-extensions/" + name, Data: images[name]})
		}
	}
	if d.GRUB, err = s.grub(); err != nil {
		return err
	}
	if err := os.Remove(b.raw()); err != nil && !os.IsNotExist(err) {
		return err
	}
	f, err := os.Create(b.raw())
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(d.Size); err != nil {
		return err
	}
	if err := layout.Write(f, d); err != nil {
		return err
	}
	b.say("%s", b.raw())
	return nil
}

// openSlot opens what slot left in a folder.
func openSlot(dir string) (s layout.Slot, kernel fat.File, err error) {
	text := map[string]string{}
	for _, name := range []string{"roothash", "version", "corebox.efi"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return s, kernel, err
		}
		text[name] = string(data)
	}
	if s.Hash, err = verity.ParseHash(strings.TrimSpace(text["roothash"])); err != nil {
		return s, kernel, err
	}
	if s.Root, err = section(filepath.Join(dir, "root.erofs")); err != nil {
		return s, kernel, err
	}
	s.Tree, err = section(filepath.Join(dir, "root.verity"))
	return s, layout.Kernel(strings.TrimSpace(text["version"]), []byte(text["corebox.efi"])), err
}

// section opens a whole file, until the process ends.
func section(name string) (*io.SectionReader, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f, 0, info.Size()), nil
}
