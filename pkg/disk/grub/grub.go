// Package grub describes how a corebox disk boots from a BIOS. GRUB sits before the ESP and
// runs Script, which boots the kernel inside the same unified kernel images (UKIs) that
// systemd-boot starts. GRUB can neither parse nor rename them, so a State file says where
// their sections are, and counts the tries. Packages layout and bootdisk write all of this.
// See docs/adr/0032-bios-boot.md.
package grub

import (
	"debug/pe"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Script is the contents of ScriptFile. State.Pick is its model.
//
//go:embed grub.cfg
var Script string

const (
	// ScriptFile is on the ESP of every disk that can boot from a BIOS, and of no other.
	ScriptFile = "loader/grub/grub.cfg"
	// StateName is the file beside the UKIs that holds a State.
	StateName = "slots.env"
	// Sector is the only sector size that a BIOS boots from.
	Sector = 512
)

const (
	bootCodeSize = 440  // the MBR up to the disk signature
	coreSector   = 34   // the first one behind the primary GPT
	espSector    = 2048 // where the first partition begins
)

// Install writes GRUB to a disk, outside all partitions. program is GRUB's boot.img followed
// by a core image. Nothing updates it later, because that cannot be done atomically.
func Install(disk io.WriterAt, program []byte) error {
	if len(program) <= 2*Sector || len(program)-Sector > (espSector-coreSector)*Sector {
		return fmt.Errorf("cannot fit a GRUB image of %d bytes before the first partition", len(program))
	}
	// The offsets are those of include/grub/i386/pc/boot.h in GRUB.
	const coreAddress, driveCheck, blockList = 0x5c, 0x66, 0x1f4
	program = append([]byte(nil), program...)
	boot, core := program[:bootCodeSize], program[Sector:]
	binary.LittleEndian.PutUint64(boot[coreAddress:], coreSector)
	copy(boot[driveCheck:], "\x90\x90") // enables the workaround for a BIOS that passes a wrong drive number
	binary.LittleEndian.PutUint64(core[blockList:], coreSector+1)
	if _, err := disk.WriteAt(core, coreSector*Sector); err != nil {
		return fmt.Errorf("cannot write GRUB: %w", err)
	}
	if _, err := disk.WriteAt(boot, 0); err != nil {
		return fmt.Errorf("cannot write GRUB's boot sector: %w", err)
	}
	return nil
}

// A Kernel is what GRUB needs to boot a UKI.
type Kernel struct {
	Version       string
	Linux, Initrd string // sections as block lists: "SECTOR+COUNT"
	Arguments     string // the command line
}

// Describe locates the sections of a UKI.
func Describe(version string, image io.ReaderAt) (Kernel, error) {
	f, err := pe.NewFile(image)
	if err != nil {
		return Kernel{}, fmt.Errorf("cannot read the kernel image of version %s: %w", version, err)
	}
	linux, initrd, cmdline := f.Section(".linux"), f.Section(".initrd"), f.Section(".cmdline")
	if !readable(linux) || !readable(initrd) || !readable(cmdline) {
		return Kernel{}, fmt.Errorf("the kernel image of version %s: %w", version, ErrSections)
	}
	const maxCommandLine = 2048 // of Linux on x86
	arguments := make([]byte, min(cmdline.VirtualSize, cmdline.Size, maxCommandLine))
	if _, err := io.ReadFull(cmdline.Open(), arguments); err != nil {
		return Kernel{}, fmt.Errorf("cannot read the command line of version %s: %w", version, err)
	}
	return Kernel{Version: version, Linux: blocks(linux), Initrd: blocks(initrd), Arguments: string(arguments)}, nil
}

// ErrSections says that GRUB cannot boot a UKI.
var ErrSections = errors.New("its kernel, initramfs or command line is missing or not aligned to sectors")

func readable(s *pe.Section) bool { return s != nil && s.Offset%Sector == 0 && s.Size%Sector == 0 }

func blocks(s *pe.Section) string { return fmt.Sprintf("%d+%d", s.Offset/Sector, s.Size/Sector) }
