package main

import (
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// cross reports whether the image is for another architecture than the host's.
func (b *builder) cross() bool { return b.arch != arch.Host() }

// archDir holds the binaries for the image's architecture and, by default, the image.
func (b *builder) archDir() string {
	if b.cross() {
		return filepath.Join(b.build, string(b.arch))
	}
	return b.build
}

// binary is the path of corebox or init for the image's architecture.
func (b *builder) binary(name string) string { return filepath.Join(b.archDir(), name) }

// defaultFormats leaves out the formats of VirtualBox and VMware on arm64: the appliance
// describes an x86-64 VM.
func defaultFormats(a arch.Arch) string {
	if a == arch.ARM64 {
		return "raw,qcow2,iso,netboot"
	}
	return "raw,qcow2,vdi,ova,vhd,vhdx,gce.tar.gz,iso,netboot"
}

func kernelPackage(a arch.Arch) string { return "linux-image-" + a.Go() }

// linux is the directory of the unpacked kernel package.
func (s *base) linux() (string, error) { return s.dir(kernelPackage(s.arch)) }

// fetch unpacks packages of an architecture.
func (b *builder) fetch(a arch.Arch, lock []debian.Package) (*base, error) {
	s := &base{arch: a, archive: debian.ArchiveIn(b.build, a)}
	var err error
	s.packages, err = s.archive.Fetch(lock, func(text string) { fmt.Fprintln(os.Stderr, "image: warning:", text) })
	return s, err
}

// hostPackages returns the packages whose programs build a cross image.
func (b *builder) hostPackages() (*base, error) {
	host := builder{arch: arch.Host(), flavor: defaultFlavor}
	lock, err := host.lockedPackages()
	if err != nil {
		return nil, err
	}
	lock = slices.DeleteFunc(lock, func(p debian.Package) bool { return p.Asked() == kernelPackage(host.arch) })
	return b.fetch(host.arch, lock)
}

// checkProgramArch refuses a program, library or module of the other architecture, such as one
// from a directory of extra files that was made for another image.
func (b *builder) checkProgramArch(name string, f root.File) error {
	forDevice := strings.HasPrefix(name, firmwareDir+"/")
	if forDevice || !f.Mode.IsRegular() {
		return nil
	}
	program, err := elf.Open(f.From)
	if err != nil {
		return nil // data, or a script
	}
	defer func() { _ = program.Close() }()
	builtFor := map[elf.Machine]arch.Arch{elf.EM_X86_64: arch.AMD64, elf.EM_AARCH64: arch.ARM64}[program.Machine]
	if builtFor != "" && builtFor != b.arch {
		return fmt.Errorf("it was built for %s, and the image is for %s", builtFor, b.arch)
	}
	return nil
}
