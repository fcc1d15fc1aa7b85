// Package amend gives a unified kernel image (UKI) another command line, reversibly. The new
// one is appended to the file, and the header of the section .cmdline is pointed at it. Package
// bootdisk keeps a node's kernel arguments this way, and undoes it for deltas and the installer.
package amend

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	magic    = "corebox amended\n"
	maxSaved = 64 << 10 // bytes of the section table and the note
)

// An amended image ends with the new command lines, the original section table, the note, and
// a footer. Later versions read this format.
type footer struct {
	Size               uint32 // of the original
	TableAt, TableSize uint32
	NoteSize           uint32
	Magic              [len(magic)]byte
}

// With returns an original image with the command line of each of its profiles edited, and a
// note for Original to return.
func With(image *io.SectionReader, edit func(commandLine string) string, note []byte) (*io.SectionReader, error) {
	f, err := pe.NewFile(image)
	if err != nil {
		return nil, err
	}
	options, ok := f.OptionalHeader.(*pe.OptionalHeader64)
	switch {
	case !ok || options.FileAlignment == 0 || f.Section(".cmdline") == nil:
		return nil, errors.New("the kernel image has no command line")
	case options.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY].Size != 0:
		return nil, errors.New("the kernel image is signed, and another command line would invalidate its signature")
	}
	const peOffset, signatureSize = 0x3c, 4
	var start uint32
	if err := read(image, peOffset, &start); err != nil {
		return nil, err
	}
	table := make([]pe.SectionHeader32, len(f.Sections))
	end := footer{
		Size:    uint32(image.Size()),
		TableAt: start + signatureSize + uint32(binary.Size(f.FileHeader)) + uint32(f.SizeOfOptionalHeader), TableSize: uint32(binary.Size(table)),
		NoteSize: uint32(len(note)), Magic: [len(magic)]byte([]byte(magic)),
	}
	if err := read(image, int64(end.TableAt), table); err != nil {
		return nil, err
	}
	originalTable := encode(table)
	align := func(n uint32) uint32 {
		return (n + options.FileAlignment - 1) / options.FileAlignment * options.FileAlignment
	}
	tail := make([]byte, align(end.Size)-end.Size)
	for i, section := range f.Sections {
		if section.Name != ".cmdline" {
			continue
		}
		old := make([]byte, min(section.VirtualSize, section.Size))
		if err := read(image, int64(section.Offset), old); err != nil {
			return nil, err
		}
		line := edit(string(old))
		// In memory the section stays where it is, and the next one follows at this alignment.
		if len(line) > int(options.SectionAlignment) {
			return nil, errors.New("the command line is too long for its section")
		}
		header := &table[i]
		header.PointerToRawData = end.Size + uint32(len(tail))
		header.VirtualSize = uint32(len(line))
		header.SizeOfRawData = align(header.VirtualSize)
		tail = slices.Concat(tail, []byte(line), make([]byte, header.SizeOfRawData-header.VirtualSize))
	}
	tail = slices.Concat(tail, originalTable, note, encode(end))
	return overlay(image, image.Size(), int64(end.TableAt), encode(table), tail), nil
}

// Original undoes With. An image that was not amended is returned as it is, with a nil note.
func Original(image *io.SectionReader) (original *io.SectionReader, note []byte, err error) {
	var end footer
	footerAt := image.Size() - int64(binary.Size(end))
	if footerAt < 0 {
		return image, nil, nil
	}
	if err := read(image, footerAt, &end); err != nil {
		return nil, nil, err
	}
	if string(end.Magic[:]) != magic {
		return image, nil, nil
	}
	savedSize := int64(end.TableSize) + int64(end.NoteSize)
	savedAt := footerAt - savedSize
	tableFits := int64(end.TableAt)+int64(end.TableSize) <= int64(end.Size)
	if savedSize > maxSaved || savedAt < int64(end.Size) || !tableFits {
		return nil, nil, errors.New("the end of the kernel image is damaged")
	}
	saved := make([]byte, savedSize)
	if err := read(image, savedAt, saved); err != nil {
		return nil, nil, err
	}
	table, note := saved[:end.TableSize], saved[end.TableSize:]
	return overlay(image, int64(end.Size), int64(end.TableAt), table, nil), note, nil
}

func read[T *uint32 | *footer | []pe.SectionHeader32 | []byte](image *io.SectionReader, at int64, value T) error {
	if err := binary.Read(io.NewSectionReader(image, at, image.Size()-at), binary.LittleEndian, value); err != nil {
		return fmt.Errorf("cannot read the kernel image: %w", err)
	}
	return nil
}

func encode[T footer | []pe.SectionHeader32](value T) []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, value) // both types hold only numbers
	return b
}

// overlay returns the first size bytes of image with another section table, followed by tail.
func overlay(image io.ReaderAt, size, tableAt int64, table, tail []byte) *io.SectionReader {
	tableEnd := tableAt + int64(len(table))
	whole := parts{
		io.NewSectionReader(image, 0, tableAt),
		io.NewSectionReader(bytes.NewReader(table), 0, int64(len(table))),
		io.NewSectionReader(image, tableEnd, size-tableEnd),
		io.NewSectionReader(bytes.NewReader(tail), 0, int64(len(tail))),
	}
	return io.NewSectionReader(whole, 0, size+int64(len(tail)))
}

// parts reads as their concatenation.
type parts []*io.SectionReader

func (p parts) ReadAt(b []byte, at int64) (done int, err error) {
	for _, part := range p {
		if at >= part.Size() {
			at -= part.Size()
			continue
		}
		want := int(min(int64(len(b)-done), part.Size()-at))
		n, err := part.ReadAt(b[done:done+want], at)
		done += n
		if n < want {
			return done, err
		}
		if done == len(b) {
			return done, nil
		}
		at = 0
	}
	return done, io.EOF
}
