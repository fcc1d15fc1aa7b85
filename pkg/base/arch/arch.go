// Package arch names the CPU architectures that corebox runs on, and holds every name that
// depends on one: those of the bootloader, the libraries and the serial console. The image
// builder and `corebox vm` handle either architecture on any host; a node asks for Host.
// Package gpt has the partition types.
package arch

import (
	"fmt"
	"runtime"
	"strings"
)

// An Arch is an architecture as systemd spells it, in os-release and in a platform. The methods
// treat the zero value as AMD64.
type Arch string

// The architectures.
const (
	AMD64 Arch = "x86-64"
	ARM64 Arch = "arm64"
)

type names struct {
	goName, uname, efi, linker, console string
	peMachine                           uint16
}

func (a Arch) names() names {
	if a == ARM64 {
		return names{goName: "arm64", uname: "aarch64", efi: "aa64", linker: "ld-linux-aarch64.so.1", console: "ttyAMA0", peMachine: 0xaa64}
	}
	return names{goName: "amd64", uname: "x86_64", efi: "x64", linker: "ld-linux-x86-64.so.2", console: "ttyS0", peMachine: 0x8664}
}

// All lists the architectures.
func All() []Arch { return []Arch{AMD64, ARM64} }

// Host is the architecture that this program was built for.
func Host() Arch {
	if runtime.GOARCH == "arm64" {
		return ARM64
	}
	return AMD64
}

// Parse accepts systemd's, Go's and uname's name of an architecture.
func Parse(name string) (Arch, error) {
	for _, a := range All() {
		if name == string(a) || name == a.Go() || name == a.Uname() {
			return a, nil
		}
	}
	return "", fmt.Errorf("unknown architecture %.40q: use %s or %s", name, AMD64, ARM64)
}

// Go is the name in GOARCH, in OCI images and in Debian: amd64 or arm64.
func (a Arch) Go() string { return a.names().goName }

// Uname is the name that `uname -m` prints, and that QEMU uses: x86_64 or aarch64.
func (a Arch) Uname() string { return a.names().uname }

// Triplet is the name of the C compiler's target, such as x86_64-linux-gnu.
func (a Arch) Triplet() string { return a.Uname() + "-linux-gnu" }

// Libraries is the directory of shared libraries, below the root.
func (a Arch) Libraries() string { return "usr/lib/" + a.Triplet() }

// DynamicLinker is the path of glibc's ld.so, below the root.
func (a Arch) DynamicLinker() string { return a.Libraries() + "/" + a.names().linker }

// Console is the first serial port: ttyS0 or ttyAMA0.
func (a Arch) Console() string { return a.names().console }

// HasBIOS reports whether hosts may boot without UEFI, and so whether an image has GRUB.
func (a Arch) HasBIOS() bool { return a != ARM64 }

// EFI is the suffix of EFI programs, x64 or aa64 (UEFI specification, section 3.5.1.1).
func (a Arch) EFI() string { return a.names().efi }

// Loader is the path of systemd-boot, below the root and in Debian's package.
func (a Arch) Loader() string { return "usr/lib/systemd/boot/efi/systemd-boot" + a.EFI() + ".efi" }

// Stub is the path of the stub of a unified kernel image, in Debian's package.
func (a Arch) Stub() string { return "usr/lib/systemd/boot/efi/linux" + a.EFI() + ".efi.stub" }

// DefaultBootFile is where on an ESP firmware looks for a bootloader, such as EFI/BOOT/BOOTX64.EFI.
func (a Arch) DefaultBootFile() string { return "EFI/BOOT/BOOT" + strings.ToUpper(a.EFI()) + ".EFI" }

// SystemdBootFile is where on an ESP bootctl looks for systemd-boot.
func (a Arch) SystemdBootFile() string { return "EFI/systemd/systemd-boot" + a.EFI() + ".efi" }
