// Package payloadtest writes small slot directories for tests. They pass payload.Describe
// but do not boot.
package payloadtest

import (
	"bytes"
	"crypto/sha256"
	"debug/pe"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// Slot returns a temporary slot directory. Its root holds content and then the version,
// padded to whole blocks.
func Slot(t testing.TB, version string, content []byte) string {
	t.Helper()
	return SlotWith(t, version, content, Extras{})
}

// Extras are appended to the sections of a slot's UKI.
type Extras struct {
	OSRelease  string // lines such as "VARIANT_ID=metal\n"; they change the root hash too
	Parameters string // such as " corebox.dev"
}

// SlotWith is Slot for another platform, or for a development image.
func SlotWith(t testing.TB, version string, content []byte, extras Extras) string {
	t.Helper()
	dir := t.TempDir()
	root := slices.Concat(content, []byte(version+extras.OSRelease))
	root = append(root, make([]byte, -len(root)&(verity.Block-1))...)
	tree, err := os.Create(filepath.Join(dir, "root.verity"))
	check(t, err)
	salt := sha256.Sum256([]byte(version))
	hash, err := verity.Format(bytes.NewReader(root), verity.Superblock{UUID: [16]byte(salt[:]), Size: int64(len(root)), Salt: salt[:]}, tree)
	check(t, err)
	check(t, tree.Close())
	program := efiProgram(t)
	kernel, err := uki.Build(program, []uki.Section{
		{Name: ".osrel", Data: fmt.Appendf(nil, "ID=corebox\nVERSION_ID=%s\nIMAGE_VERSION=%[1]s\n%s", version, extras.OSRelease)},
		{Name: ".cmdline", Data: []byte("roothash=" + hash.String() + extras.Parameters)},
		{Name: ".linux", Data: program},
	})
	check(t, err)
	for name, data := range map[string][]byte{
		"version": []byte(version + "\n"), "roothash": []byte(hash.String() + "\n"),
		"root.erofs": root, "corebox.efi": kernel, "loader.efi": slices.Concat(program, []byte(version)),
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), data, 0o666))
	}
	return dir
}

// efiProgram is a PE file with one section of zeros.
func efiProgram(t testing.TB) []byte {
	program := make([]byte, 1536)
	copy(program, "MZ")
	program[0x3c] = 0x40
	copy(program[0x40:], "PE")
	_, err := binary.Encode(program[0x44:], binary.LittleEndian, struct {
		File    pe.FileHeader
		Option  pe.OptionalHeader64
		Section pe.SectionHeader32
	}{
		pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: 1, SizeOfOptionalHeader: 240},
		pe.OptionalHeader64{Magic: 0x20b, FileAlignment: 512, SectionAlignment: 4096, SizeOfHeaders: 1024, NumberOfRvaAndSizes: 16, Subsystem: pe.IMAGE_SUBSYSTEM_EFI_APPLICATION},
		pe.SectionHeader32{Name: [8]byte{'.', 't', 'e', 'x', 't'}, VirtualSize: 512, VirtualAddress: 4096, SizeOfRawData: 512, PointerToRawData: 1024},
	})
	check(t, err)
	return program
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
