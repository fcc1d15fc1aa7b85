// Package disktest makes disk images and simulates boots, for tests of package bootdisk and
// of its callers. It needs no privileges, mounts or VM.
//
// A slot directory holds the files version, roothash, root.erofs, root.verity, corebox.efi
// and loader.efi, as the image builder writes them.
package disktest

import (
	"bytes"
	"crypto/sha256"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// MakeSlot writes a tiny slot directory. Its hashes and headers are valid, but it holds no
// code. The roots (256 KiB) of any two versions differ in one block, so deltas are small.
func MakeSlot(dir, version string) error {
	root := noise("root", 64*verity.Block)
	copy(root[verity.Block:], noise(version, verity.Block))
	return MakeSlotWithRoot(dir, version, root)
}

// MakeSlotWithRoot is MakeSlot with a given root, a multiple of 4096 bytes long.
func MakeSlotWithRoot(dir, version string, root []byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	tree, err := os.Create(filepath.Join(dir, "root.verity"))
	if err != nil {
		return err
	}
	salt := noise(version, 32)
	hash, err := verity.Format(bytes.NewReader(root), verity.Superblock{UUID: [16]byte(salt), Size: int64(len(root)), Salt: salt}, tree)
	if err := errors.Join(err, tree.Close()); err != nil {
		return err
	}
	kernel, err := uki.Build(Program("stub"), []uki.Section{
		{Name: ".osrel", Data: fmt.Appendf(nil, "ID=corebox\nIMAGE_ID=corebox\nVERSION_ID=%[1]s\nIMAGE_VERSION=%[1]s\nCOREBOX_BIOS=yes\nCOREBOX_SECURE_BOOT=yes\n", version)},
		{Name: ".cmdline", Data: []byte("roothash=" + hash.String())},
		{Name: ".initrd", Data: noise("initrd", 16<<10)},
		{Name: ".linux", Data: Program("linux")},
	})
	if err != nil {
		return err
	}
	for name, data := range map[string][]byte{
		"version": []byte(version + "\n"), "roothash": []byte(hash.String() + "\n"),
		"root.erofs": root, "corebox.efi": kernel, "loader.efi": Program("loader " + version),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Program returns a well-formed EFI application whose contents depend on seed.
func Program(seed string) []byte {
	const headerSize, textSize, page = 1024, 8192, 4096
	headers := struct {
		DOS       [64]byte
		Signature [4]byte
		File      pe.FileHeader
		Optional  pe.OptionalHeader64
		Text      pe.SectionHeader32
	}{
		DOS:       [64]byte{'M', 'Z', 0x3c: 64},
		Signature: [4]byte{'P', 'E'},
		File:      pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: 1, SizeOfOptionalHeader: 240},
		Optional: pe.OptionalHeader64{
			Magic: 0x20b, SectionAlignment: page, FileAlignment: 512, SizeOfImage: page + textSize, SizeOfHeaders: headerSize,
			Subsystem: pe.IMAGE_SUBSYSTEM_EFI_APPLICATION, NumberOfRvaAndSizes: 16,
		},
		Text: pe.SectionHeader32{
			Name: [8]byte{'.', 't', 'e', 'x', 't'}, VirtualSize: textSize, VirtualAddress: page,
			SizeOfRawData: textSize, PointerToRawData: headerSize,
		},
	}
	b := make([]byte, headerSize)
	if _, err := binary.Encode(b, binary.LittleEndian, headers); err != nil {
		panic(err) // both sizes are constant
	}
	return append(b, noise(seed, textSize)...)
}

func noise(seed string, size int) []byte {
	source := rand.NewChaCha8(sha256.Sum256([]byte(seed)))
	b := make([]byte, 0, size+8)
	for len(b) < size {
		b = binary.LittleEndian.AppendUint64(b, source.Uint64())
	}
	return b[:size]
}
