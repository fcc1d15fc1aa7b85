package qemu

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// A System is QEMU for the guests of one architecture. The functions of this package that
// have the names of its methods are for x86-64.
type System struct{ arch arch.Arch }

// For returns the system that runs an architecture.
func For(a arch.Arch) System { return System{cmp.Or(a, arch.AMD64)} }

// Program is the emulator.
func (s System) Program() string { return "qemu-system-" + s.arch.Uname() }

// CheckInstalled names the Debian package to install if the host lacks the emulator.
func (s System) CheckInstalled() error {
	debianPackage := "qemu-system-x86"
	if s.arch == arch.ARM64 {
		debianPackage = "qemu-system-arm"
	}
	if _, err := exec.LookPath(s.Program()); err != nil {
		return fmt.Errorf("cannot find %s: install the package %s", s.Program(), debianPackage)
	}
	return nil
}

// Native reports whether the guests have the host's architecture, which KVM needs.
func (s System) Native() bool { return s.arch == arch.Host() }

// Machine returns the arguments for a machine without disks or network. accel is "kvm", or
// "tcg" when empty; memory is in MiB.
func (s System) Machine(accel string, cpus, memory int) []string {
	if s.arch != arch.ARM64 {
		return Machine(accel, cpus, memory)
	}
	cpu := "cortex-a72" // "max" has pointer authentication, which is slow to emulate
	if accel == "kvm" {
		cpu = "host"
	}
	// The default interrupt controller serves only 8 CPUs, and many hosts cannot offer it to KVM.
	return []string{"-machine", "virt,gic-version=max", "-accel", cmp.Or(accel, "tcg"), "-cpu", cpu, "-smp", strconv.Itoa(cpus), "-m", strconv.Itoa(memory)}
}

// Firmware returns the paths of the UEFI code and of the template for its variables.
func (s System) Firmware() (code, vars string, err error) {
	if s.arch != arch.ARM64 {
		return Firmware()
	}
	for _, pattern := range []string{
		"/usr/share/AAVMF/AAVMF_*.fd",       // Debian, Ubuntu, Fedora
		"/usr/share/edk2/aarch64/QEMU_*.fd", // Arch
	} {
		code, vars = strings.Replace(pattern, "*", "CODE", 1), strings.Replace(pattern, "*", "VARS", 1)
		if _, err := os.Stat(code); err == nil {
			return code, vars, nil
		}
	}
	return "", "", errors.New("cannot find UEFI firmware for QEMU on arm64: install the package qemu-efi-aarch64")
}

// CDROM returns the arguments for a CD drive that holds a file, whose name has no comma.
func (s System) CDROM(file string) []string {
	if s.arch != arch.ARM64 {
		return []string{"-cdrom", file}
	}
	// The machine has no IDE controller, so -cdrom would add a hard disk.
	return []string{"-device", "virtio-scsi-pci,id=cdbus", "-drive", "if=none,id=cd,format=raw,media=cdrom,file=" + file, "-device", "scsi-cd,bus=cdbus.0,drive=cd"}
}
