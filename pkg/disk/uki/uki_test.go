package uki

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"strings"
	"testing"
)

// program makes a small EFI program with one section and room for headers in 1 KiB.
func program(characteristics uint16) []byte {
	b := make([]byte, 0x44)
	copy(b, "MZ")
	b[0x3c] = 0x40
	copy(b[0x40:], "PE\x00\x00")
	w := bytes.NewBuffer(b)
	option := pe.OptionalHeader64{Magic: 0x20b, SectionAlignment: 4096, FileAlignment: 512, SizeOfHeaders: 1000, NumberOfRvaAndSizes: 16, DllCharacteristics: characteristics}
	binary.Write(w, binary.LittleEndian, pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: 1, SizeOfOptionalHeader: uint16(binary.Size(option))})
	binary.Write(w, binary.LittleEndian, option)
	binary.Write(w, binary.LittleEndian, pe.SectionHeader32{Name: [8]byte{'.', 't', 'e', 'x', 't'}, VirtualSize: 5, VirtualAddress: 4096, SizeOfRawData: 512, PointerToRawData: 1024})
	return append(w.Bytes(), make([]byte, 1536-w.Len())...)
}

func TestBuild(t *testing.T) {
	sections := []Section{{".cmdline", []byte("quiet")}, {".initrd", bytes.Repeat([]byte("x"), 5000)}, {".linux", program(0)}}
	image, err := Build(program(nxCompat), sections)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range sections {
		if got, err := Read(bytes.NewReader(image), s.Name); err != nil || !bytes.Equal(got, s.Data) {
			t.Errorf("%s: got %d bytes, want %d: %v", s.Name, len(got), len(s.Data), err)
		}
	}
	f, err := pe.NewFile(bytes.NewReader(image))
	if err != nil {
		t.Fatal(err)
	}
	end := uint32(0)
	for _, s := range f.Sections {
		if s.VirtualAddress < end || s.VirtualAddress%4096 != 0 || s.Offset%512 != 0 {
			t.Errorf("section %s stands at %#x, file %#x; the one before ends at %#x", s.Name, s.VirtualAddress, s.Offset, end)
		}
		end = s.VirtualAddress + s.VirtualSize
	}
	if o := f.OptionalHeader.(*pe.OptionalHeader64); o.SizeOfImage < end || o.DllCharacteristics&nxCompat != 0 {
		t.Errorf("size of the image %#x, end %#x, characteristics %#x: the kernel does not tolerate NX", o.SizeOfImage, end, o.DllCharacteristics)
	}
}

func TestBuildRefuses(t *testing.T) {
	many := make([]Section, 30)
	for i := range many {
		many[i] = Section{string(rune('a' + i)), []byte("x")}
	}
	for problem, sections := range map[string][]Section{
		"too many":       many,
		"already exists": {{".text", []byte("x")}},
		"longer than":    {{".much-too-long", []byte("x")}},
	} {
		if _, err := Build(program(0), sections); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want an error with %q", err, problem)
		}
	}
	for _, stub := range [][]byte{nil, []byte("MZ"), program(0)[:100], program(0)[:300]} {
		if _, err := Build(stub, nil); err == nil {
			t.Errorf("took %d bytes for a stub", len(stub))
		}
	}
}
