package qemu

import (
	"errors"
	"os"
)

// SecureFirmware returns the paths of x86-64 UEFI code that can enforce Secure Boot, and of a
// template for its variables that has no keys. It needs the arguments of SecureMachine.
func SecureFirmware() (code, vars string, err error) {
	for _, pair := range [][2]string{
		{"/usr/share/OVMF/OVMF_CODE_4M.secboot.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd"},         // Debian, Ubuntu
		{"/usr/share/edk2/ovmf/OVMF_CODE.secboot.fd", "/usr/share/edk2/ovmf/OVMF_VARS.fd"},     // Fedora
		{"/usr/share/edk2/x64/OVMF_CODE.secboot.4m.fd", "/usr/share/edk2/x64/OVMF_VARS.4m.fd"}, // Arch
	} {
		if _, err := os.Stat(pair[0]); err == nil {
			return pair[0], pair[1], nil
		}
	}
	return "", "", errors.New("cannot find UEFI firmware with Secure Boot for QEMU: install the package ovmf")
}

// SecureMachine returns the arguments with which only the firmware can write its variables.
func SecureMachine() []string {
	return []string{"-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"}
}
