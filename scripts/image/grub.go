package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// grubModules are all that GRUB will ever have on a disk, since its core is never updated:
// what pkg/disk/grub/grub.cfg uses, and a few for later versions of that script.
const grubModules = `biosdisk part_gpt fat normal configfile linux boot loopback loadenv probe smbios regexp
	test true eval echo sleep serial terminal minicmd reboot`

// grub returns the bootloader for hosts with a BIOS: the boot sector, then the core image.
// It is empty for an architecture that has no such hosts.
func (s *base) grub() ([]byte, error) {
	if !s.arch.HasBIOS() {
		return nil, nil
	}
	dir, err := s.dir("grub-pc-bin")
	if err != nil {
		return nil, err
	}
	modules := filepath.Join(dir, "usr/lib/grub/i386-pc")
	boot, err := os.ReadFile(filepath.Join(modules, "boot.img"))
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp("", "corebox-grub")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	output := filepath.Join(scratch, "core.img")
	// A prefix without a drive is on the one that the BIOS booted.
	options := []string{"--format=i386-pc", "--directory=" + modules, "--prefix=(,gpt1)/loader/grub", "--output=" + output}
	if _, err := s.tool("usr/bin/grub-mkimage", "grub-mkimage", slices.Concat(options, strings.Fields(grubModules))...); err != nil {
		return nil, fmt.Errorf("cannot build GRUB: %w", err)
	}
	core, err := os.ReadFile(output)
	return append(boot, core...), err
}

// addGRUB puts GRUB where the installer finds it.
func (s *base) addGRUB(t *root.Tree) error {
	program, err := s.grub()
	if err != nil || program == nil {
		return err
	}
	t.Text(layout.GRUBPath, program)
	return nil
}
