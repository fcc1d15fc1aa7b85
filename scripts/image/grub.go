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
	// A prefix without a drive is on the one that the BIOS booted.
	return s.buildGRUB("GRUB", "boot.img", "--format=i386-pc", "--prefix=(,gpt1)/loader/grub")
}

// buildGRUB returns one of GRUB's boot sectors, then an image with grubModules. title is for errors.
func (s *base) buildGRUB(title, sector string, options ...string) ([]byte, error) {
	dir, err := s.dir("grub-pc-bin")
	if err != nil {
		return nil, err
	}
	modules := filepath.Join(dir, "usr/lib/grub/i386-pc")
	boot, err := os.ReadFile(filepath.Join(modules, sector))
	if err != nil {
		return nil, err
	}
	core, err := produce("core.img", func(output string) error {
		args := slices.Concat([]string{"--directory=" + modules, "--output=" + output}, options, strings.Fields(grubModules))
		if _, err := s.tool("usr/bin/grub-mkimage", "grub-mkimage", args...); err != nil {
			return fmt.Errorf("cannot build %s: %w", title, err)
		}
		return nil
	})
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
