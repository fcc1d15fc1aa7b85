// Package qemu holds what every corebox VM has in common: the machine type, the UEFI firmware,
// the choice of accelerator and the monitor protocol. Package vm and the test harness in
// scripts/vm start the processes.
package qemu

import (
	"cmp"
	"encoding/base64"
	"errors"
	"os"
	"strconv"
	"strings"
)

// Program is the emulator.
const Program = "qemu-system-x86_64"

// Machine returns the arguments for a machine without disks or network. accel is "kvm", or
// "tcg" when empty; memory is in MiB.
func Machine(accel string, cpus, memory int) []string {
	// With SVM every guest loads KVM, which is of no use under emulation. Without it QEMU hides
	// the CPUID leaf with the size of addresses, and Linux then garbles every path in /proc.
	// With ERMS, Linux clears and copies memory with instructions that QEMU runs byte by byte, and
	// LA57 adds a level to every walk of the page tables.
	cpu := "max,svm=off,min-xlevel=0x8000000a,erms=off,la57=off"
	if accel == "kvm" {
		cpu = "host"
	} else if cpus > 1 {
		accel = "tcg,thread=single" // multi-threaded emulation crashes a guest now and then
	}
	return []string{"-machine", "q35", "-accel", cmp.Or(accel, "tcg"), "-cpu", cpu, "-smp", strconv.Itoa(cpus), "-m", strconv.Itoa(memory)}
}

// Firmware returns the paths of the UEFI code and of the template for its variables.
func Firmware() (code, vars string, err error) {
	for _, pattern := range []string{
		"/usr/share/OVMF/OVMF_*_4M.fd", "/usr/share/OVMF/OVMF_*.fd", // Debian, Ubuntu
		"/usr/share/edk2/ovmf/OVMF_*.fd", "/usr/share/edk2/x64/OVMF_*.4m.fd", // Fedora, Arch
	} {
		code, vars = strings.Replace(pattern, "*", "CODE", 1), strings.Replace(pattern, "*", "VARS", 1)
		if _, err := os.Stat(code); err == nil {
			return code, vars, nil
		}
	}
	return "", "", errors.New("cannot find UEFI firmware for QEMU: install the package ovmf")
}

// Flash returns the arguments that boot the firmware code with a writable copy of its variables.
func Flash(code, vars string) []string {
	return []string{"-drive", "if=pflash,format=raw,readonly=on,file=" + code, "-drive", "if=pflash,format=raw,file=" + vars}
}

// Credential returns the arguments that pass a systemd credential to the guest. They show in
// the host's process list.
func Credential(name, value string) []string {
	return []string{"-smbios", "type=11,value=io.systemd.credential.binary:" + name + "=" + base64.StdEncoding.EncodeToString([]byte(value))}
}
