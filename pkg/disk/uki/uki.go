// Package uki makes unified kernel images: one EFI program that holds a kernel, its
// initramfs and its command line, in sections behind systemd's stub. The image builder
// makes them; installer and updater read their sections. It signs nothing.
//
// The sections: https://uapi-group.org/specifications/specs/unified_kernel_image/
package uki

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A Section of the image, such as .linux, .initrd, .cmdline, .osrel or .uname.
type Section struct {
	Name string // at most 8 bytes
	Data []byte
}

// What the image inherits from its kernel: whether it tolerates memory that is either
// writable or executable (IMAGE_DLLCHARACTERISTICS_NX_COMPAT).
const nxCompat = 0x100

// image is a PE file (Microsoft's "PE Format") that sections are appended to.
type image struct {
	data     []byte
	file     pe.FileHeader
	fileAt   int // offset of file in data, and so on
	option   pe.OptionalHeader64
	sections []pe.SectionHeader32
}

// Build appends sections to a stub. The same input always gives the same bytes.
func Build(stub []byte, sections []Section) ([]byte, error) {
	p, err := parse(stub)
	if err != nil {
		return nil, fmt.Errorf("cannot use the stub: %w", err)
	}
	if p.option.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY].Size != 0 {
		return nil, errors.New("cannot use the stub: it is signed, and adding sections would invalidate the signature")
	}
	for _, s := range sections {
		if err := p.append(s); err != nil {
			return nil, fmt.Errorf("cannot add section %s: %w", s.Name, err)
		}
	}
	return p.encode()
}

func parse(stub []byte) (*image, error) {
	p := &image{data: bytes.Clone(stub)}
	if len(stub) < 0x40 || string(stub[:2]) != "MZ" {
		return nil, errors.New("it is not an EFI program")
	}
	p.fileAt = int(binary.LittleEndian.Uint32(stub[0x3c:])) + 4
	if p.fileAt < 0x40 || p.fileAt > len(stub) || string(stub[p.fileAt-4:p.fileAt]) != "PE\x00\x00" {
		return nil, errors.New("it has no PE header")
	}
	r := bytes.NewReader(stub[p.fileAt:])
	if err := binary.Read(r, binary.LittleEndian, &p.file); err != nil {
		return nil, errors.New("its header is truncated")
	}
	if int(p.file.SizeOfOptionalHeader) != binary.Size(p.option) {
		return nil, errors.New("it is not a 64-bit program with all data directories")
	}
	p.sections = make([]pe.SectionHeader32, p.file.NumberOfSections)
	if binary.Read(r, binary.LittleEndian, &p.option) != nil || binary.Read(r, binary.LittleEndian, &p.sections) != nil {
		return nil, errors.New("its header is truncated")
	}
	if o := p.option; o.Magic != 0x20b || o.FileAlignment == 0 || o.SectionAlignment == 0 || len(p.sections) == 0 {
		return nil, errors.New("its header is invalid")
	}
	return p, nil
}

func (p *image) append(s Section) error {
	h := pe.SectionHeader32{
		VirtualSize:      uint32(len(s.Data)),
		SizeOfRawData:    up(len(s.Data), p.option.FileAlignment),
		PointerToRawData: up(len(p.data), p.option.FileAlignment),
		Characteristics:  pe.IMAGE_SCN_MEM_READ | pe.IMAGE_SCN_CNT_INITIALIZED_DATA,
	}
	if copy(h.Name[:], s.Name) < len(s.Name) || len(s.Data) == 0 {
		return errors.New("its name is longer than 8 bytes or it is empty")
	}
	for _, old := range slices.Backward(p.sections) {
		if string(old.Name[:]) == ".profile" {
			break // a profile overrides the sections before it
		}
		if old.Name == h.Name {
			return errors.New("it already exists")
		}
	}
	if s.Name == ".linux" {
		kernel, err := pe.NewFile(bytes.NewReader(s.Data))
		if err != nil {
			return err
		}
		if o, ok := kernel.OptionalHeader.(*pe.OptionalHeader64); !ok || o.DllCharacteristics&nxCompat == 0 {
			p.option.DllCharacteristics &^= nxCompat
		}
		h.Characteristics = pe.IMAGE_SCN_MEM_READ | pe.IMAGE_SCN_CNT_CODE
	}
	h.VirtualAddress = p.end()
	p.data = append(p.data, make([]byte, int(h.PointerToRawData)-len(p.data))...)
	p.data = append(p.data, s.Data...)
	p.data = append(p.data, make([]byte, int(h.SizeOfRawData)-len(s.Data))...)
	p.option.SizeOfInitializedData += h.SizeOfRawData
	p.sections = append(p.sections, h)
	return nil
}

// end is the first address in memory behind the last section.
func (p *image) end() uint32 {
	last := p.sections[len(p.sections)-1]
	return up(int(last.VirtualAddress+last.VirtualSize), p.option.SectionAlignment)
}

func (p *image) encode() ([]byte, error) {
	p.file.NumberOfSections = uint16(len(p.sections))
	p.option.SizeOfImage = p.end()
	p.option.CheckSum = 0
	// The first section's data begins at an aligned offset: room up to there is the header's.
	p.option.SizeOfHeaders = up(int(p.option.SizeOfHeaders), p.option.FileAlignment)
	header := new(bytes.Buffer)
	for _, part := range []any{p.file, p.option, p.sections} {
		if err := binary.Write(header, binary.LittleEndian, part); err != nil {
			return nil, err
		}
	}
	if need := p.fileAt + header.Len(); need > int(p.option.SizeOfHeaders) {
		return nil, fmt.Errorf("too many sections: their headers need %d bytes and the stub has %d free", need, p.option.SizeOfHeaders)
	}
	copy(p.data[p.fileAt:], header.Bytes())
	return p.data, nil
}

func up(n int, align uint32) uint32 { return (uint32(n) + align - 1) / align * align }

// Read returns the contents of one section of an image.
func Read(r io.ReaderAt, name string) ([]byte, error) {
	f, err := pe.NewFile(r)
	if err != nil {
		return nil, fmt.Errorf("cannot read an EFI program: %w", err)
	}
	s := f.Section(name)
	if s == nil {
		return nil, fmt.Errorf("cannot find section %s", name)
	}
	data, err := s.Data()
	if err != nil {
		return nil, fmt.Errorf("cannot read section %s: %w", name, err)
	}
	return data[:min(int(s.VirtualSize), len(data))], nil
}
