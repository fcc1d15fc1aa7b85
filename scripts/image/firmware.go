package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/internal/needs"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const firmwareDir = "usr/lib/firmware"

// addFirmware takes from the flavor's packages the firmware that the tree's modules name.
func (s *base) addFirmware(t *root.Tree) error {
	named, err := needs.Named(t)
	if err != nil {
		return err
	}
	for _, need := range named {
		if need.Kind != needs.Firmware {
			continue
		}
		for _, p := range s.packages {
			if err := takeFirmware(t, s.archive.Dir(p), need.Name); err != nil {
				return fmt.Errorf("cannot add the %v: %w", need, err)
			}
		}
	}
	return nil
}

// takeFirmware adds the files of an unpacked package that match a pattern, unless the tree
// has its own. A link becomes a copy, since no module may name its target.
func takeFirmware(t *root.Tree, dir, pattern string) error {
	files, err := filepath.Glob(filepath.Join(dir, firmwareDir, pattern))
	if err != nil {
		return err
	}
	for _, file := range files {
		name := strings.TrimPrefix(file, dir+"/")
		if t.Has(name) {
			continue
		}
		target, err := filepath.EvalSymlinks(file)
		if err != nil {
			return err
		}
		t.Put(name, root.File{Mode: 0o644, From: target})
	}
	return nil
}

// microcode returns the archive that goes before the initramfs, where the kernel looks for CPU
// microcode before it starts anything else. It is empty for a platform that has none. See the
// kernel's Documentation/arch/x86/microcode.rst.
func (b *builder) microcode(s *base) ([]byte, error) {
	if b.flavor != metalFlavor || b.arch != arch.AMD64 {
		return nil, nil
	}
	var all []byte
	for _, vendor := range []struct{ id, pkg, files string }{
		{"GenuineIntel", "intel-microcode", "intel-ucode/*"},
		{"AuthenticAMD", "amd64-microcode", "amd-ucode/*.bin"},
	} {
		dir, err := s.dir(vendor.pkg)
		if err != nil {
			return nil, err
		}
		updates, err := concatenate(filepath.Join(dir, firmwareDir, vendor.files))
		if err != nil {
			return nil, err
		}
		archive, err := microcodeArchive(vendor.id, updates)
		if err != nil {
			return nil, err
		}
		all = append(all, archive...)
	}
	return all, nil
}

func concatenate(pattern string) ([]byte, error) {
	files, err := filepath.Glob(pattern)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("cannot find %s", pattern)
	}
	var all []byte
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		all = append(all, data...)
	}
	return all, nil
}

// microcodeArchive returns a cpio archive with one vendor's updates. Intel's CPUs want them at
// a multiple of 16 bytes, so they are at one, and the archive's length is one. The kernel skips
// the zero bytes around an archive.
func microcodeArchive(vendor string, updates []byte) ([]byte, error) {
	archive, offset, err := packCPIO(cpioFile{"kernel/x86/microcode/" + vendor + ".bin", 0o644, updates})
	if err != nil {
		return nil, err
	}
	aligned := append(paddingTo16(offset), archive...)
	return append(aligned, paddingTo16(len(aligned))...), nil
}

func paddingTo16(length int) []byte { return make([]byte, (16-length%16)%16) }
