package liveimage

import (
	"bytes"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// The ISO's files for a BIOS.
const (
	grubScriptName = "grub.cfg"
	grubImageName  = "grub.img"
	grubMBRName    = "grub.mbr" // kept for making another ISO of this one
)

//go:embed grub.cfg
var grubScriptBody string

// grubScript returns the ISO's grub.cfg.
func (f *Files) grubScript(b Boot, arguments []string) ([]byte, error) {
	line, err := f.efi.commandLine(arguments)
	if err != nil {
		return nil, err
	}
	if strings.Contains(line, "'") {
		return nil, errors.New("cannot pass a kernel command line with an apostrophe through GRUB")
	}
	sections, err := grub.Describe(f.Version, f.efi.file)
	if err != nil {
		return nil, err
	}
	installed, _ := b.installedFile() // the rule is among the arguments, which are checked
	const settings = "set image=/%s\nset kernel=%s\nset initramfs=%s\nset installed='%s'\nset arguments='%s'\n\n%s"
	return fmt.Appendf(nil, settings, EFI, sections.Linux, sections.Initrd, installed, line, grubScriptBody), nil
}

// addGRUB adds the El Torito image and the MBR's code, and tells both where that image is. The offsets
// are those of xorriso's options -boot-info-table, --grub2-boot-info and --grub2-mbr.
func (v *volume) addGRUB(program []byte) {
	const bootCodeSize, mbrPointer, infoTable, summedFrom, blockList = 432, 0x1b0, 8, 64, 2548
	le := binary.LittleEndian
	mbr, image := program[:diskSector], bytes.Clone(program[diskSector:])
	v.addFile(grubMBRName, inMemory(mbr))
	v.grub = v.addFile(grubImageName, inMemory(image))
	// The core image follows the first ISO sector, and its first disk sector loads the others.
	core := uint64(v.grub.sector+1) * live.ISOSector / diskSector
	copy(v.header[:bootCodeSize], mbr)
	le.PutUint64(v.header[mbrPointer:], core)
	le.PutUint64(image[blockList:], core+1)
	var sum uint32
	for word := range slices.Chunk(image[summedFrom:len(image)&^3], 4) {
		sum += le.Uint32(word)
	}
	for i, value := range []uint32{primarySector, uint32(v.grub.sector), uint32(len(image)), sum} {
		le.PutUint32(image[infoTable+4*i:], value)
	}
}

// readGRUB returns Release.GRUB from the files of an ISO, or nil if there is none.
func readGRUB(parts map[string]*io.SectionReader) ([]byte, error) {
	const smallest, largest = 2 * live.ISOSector, 1 << 20
	mbr, image := parts[grubMBRName], parts[grubImageName]
	if mbr == nil || image == nil {
		return nil, nil
	}
	if mbr.Size() != diskSector || image.Size() < smallest || image.Size() > largest {
		return nil, errors.New("its copy of GRUB is damaged")
	}
	program := make([]byte, mbr.Size()+image.Size())
	_, err := io.ReadFull(io.MultiReader(mbr, image), program)
	return program, err
}
