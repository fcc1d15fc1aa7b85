package uki

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// Stub returns what an image was built from: itself without its signature, without .osrel and
// without the sections that follow that.
func Stub(image []byte) ([]byte, error) {
	p, err := parse(image)
	if err != nil {
		return nil, fmt.Errorf("cannot use the kernel image: %w", err)
	}
	first := slices.IndexFunc(p.sections, func(s pe.SectionHeader32) bool { return string(bytes.TrimRight(s.Name[:], "\x00")) == ".osrel" })
	if first < 1 {
		return nil, errors.New("cannot use the kernel image: it has no section .osrel")
	}
	sectionSize := binary.Size(pe.SectionHeader32{})
	headers := p.fileAt + binary.Size(p.file) + binary.Size(p.option)
	headersEnd, end := headers+len(p.sections)*sectionSize, int(p.sections[first].PointerToRawData)
	if end < headersEnd || end > len(p.data) {
		return nil, errors.New("cannot use the kernel image: its header is invalid")
	}
	for _, s := range p.sections[first:] {
		p.option.SizeOfInitializedData -= s.SizeOfRawData
	}
	clear(p.data[headers+first*sectionSize : headersEnd])
	p.data, p.sections = bytes.Clone(p.data[:end]), p.sections[:first]
	p.option.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY] = pe.DataDirectory{}
	return p.encode()
}
