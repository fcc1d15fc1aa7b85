package arch

import (
	"encoding/binary"
	"io"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// OfEFI returns the architecture of an EFI program, such as a bootloader or a kernel. It is
// false for anything else, and for a program of an architecture that corebox does not run on.
func OfEFI(program io.ReaderAt) (Arch, bool) {
	var dos struct {
		Magic    [2]byte
		_        [58]byte
		PEOffset uint32
	}
	err := binary.Read(io.NewSectionReader(program, 0, 64), binary.LittleEndian, &dos)
	if err != nil || string(dos.Magic[:]) != "MZ" {
		return "", false
	}
	var pe struct {
		Magic   [4]byte
		Machine uint16
	}
	err = binary.Read(io.NewSectionReader(program, int64(dos.PEOffset), 6), binary.LittleEndian, &pe)
	if err != nil || string(pe.Magic[:]) != "PE\x00\x00" {
		return "", false
	}
	return lists.Find(All(), func(a Arch) bool { return a.names().peMachine == pe.Machine })
}
