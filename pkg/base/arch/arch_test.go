package arch

import (
	"debug/pe"
	"encoding/binary"
	"runtime"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for name, want := range map[string]Arch{
		"x86-64": AMD64, "amd64": AMD64, "x86_64": AMD64, "arm64": ARM64, "aarch64": ARM64,
		"": "", "arm": "", "ARM64": "", "riscv64": "",
	} {
		got, err := Parse(name)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("Parse(%q) = %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestHost(t *testing.T) {
	if Host().Go() != runtime.GOARCH {
		t.Errorf("Host() = %s on %s", Host(), runtime.GOARCH)
	}
}

func program(machine uint16) string {
	return "MZ" + strings.Repeat("\x00", 58) + "\x40\x00\x00\x00PE\x00\x00" + string(binary.LittleEndian.AppendUint16(nil, machine))
}

func TestOfEFI(t *testing.T) {
	arm := program(pe.IMAGE_FILE_MACHINE_ARM64)
	for data, want := range map[string]Arch{
		program(pe.IMAGE_FILE_MACHINE_AMD64): AMD64, arm: ARM64,
		program(pe.IMAGE_FILE_MACHINE_I386): "", arm[:len(arm)-1]: "", "ZM" + arm[2:]: "", strings.Replace(arm, "PE", "NE", 1): "", "": "",
	} {
		got, ok := OfEFI(strings.NewReader(data))
		if got != want || ok != (want != "") {
			t.Errorf("OfEFI(%q) = %q, %v; want %q", data, got, ok, want)
		}
	}
}
