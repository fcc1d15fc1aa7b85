package liveimage

import (
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

const (
	// commandLineRoom is the size of the section .cmdline in the file, and Linux's limit.
	commandLineRoom = 2048
	// maxCommandLine leaves room for what iPXE, GRUB and the stub add.
	maxCommandLine = commandLineRoom - 128
)

// An image is a live UKI. Its command line can be replaced without moving anything.
type image struct {
	file                   *io.SectionReader
	linux, initrd, cmdline *pe.Section
	lengthAt               int64    // offset of the VirtualSize of .cmdline
	arguments              []string // those of the release
	osRelease              string
}

func parseImage(file *io.SectionReader) (image, error) {
	f, err := pe.NewFile(file)
	if err != nil {
		return image{}, err
	}
	m := image{file: file, linux: f.Section(".linux"), initrd: f.Section(".initrd"), cmdline: f.Section(".cmdline")}
	release := f.Section(".osrel")
	if slices.Contains([]*pe.Section{m.linux, m.initrd, m.cmdline, release}, nil) || m.cmdline.Size < commandLineRoom {
		return image{}, errors.New("it is not a live image")
	}
	m.osRelease, err = m.text(release)
	if err != nil {
		return image{}, err
	}
	line, err := m.text(m.cmdline)
	if err != nil {
		return image{}, err
	}
	own, _, _ := strings.Cut(line, " "+live.SourceParameter+"=")
	m.arguments = strings.Fields(own)
	const peOffsetAt, headersAfter, sectionSize, lengthField = 0x3c, 24, 40, 8
	var peOffset [4]byte
	if _, err := file.ReadAt(peOffset[:], peOffsetAt); err != nil {
		return image{}, err
	}
	sections := int64(binary.LittleEndian.Uint32(peOffset[:])) + headersAfter + int64(f.SizeOfOptionalHeader)
	m.lengthAt = sections + int64(slices.Index(f.Sections, m.cmdline))*sectionSize + lengthField
	return m, nil
}

func (m image) section(s *pe.Section) *io.SectionReader {
	return io.NewSectionReader(m.file, int64(s.Offset), int64(min(s.VirtualSize, s.Size)))
}

func (m image) text(s *pe.Section) (string, error) {
	data, err := io.ReadAll(io.LimitReader(m.section(s), 64<<10))
	return string(data), err
}

// commandLine returns the release's arguments and those of a boot.
func (m image) commandLine(arguments []string) (string, error) {
	line := strings.Join(slices.Concat(m.arguments, arguments), " ")
	if len(line) > maxCommandLine {
		return "", fmt.Errorf("the kernel command line would have %d bytes, and the limit is %d", len(line), maxCommandLine)
	}
	return line, nil
}

// with returns the UKI for a boot.
func (m image) with(arguments []string) (*io.SectionReader, error) {
	line, err := m.commandLine(arguments)
	if err != nil {
		return nil, err
	}
	padded := make([]byte, commandLineRoom)
	copy(padded, line)
	length := binary.LittleEndian.AppendUint32(nil, uint32(len(line)))
	return io.NewSectionReader(patched{patched{m.file, m.lengthAt, length}, int64(m.cmdline.Offset), padded}, 0, m.file.Size()), nil
}

// patched is a file with other bytes at one place.
type patched struct {
	base io.ReaderAt
	at   int64
	data []byte
}

func (p patched) ReadAt(b []byte, at int64) (int, error) {
	n, err := p.base.ReadAt(b, at)
	from, to := max(at, p.at), min(at+int64(n), p.at+int64(len(p.data)))
	if from < to {
		copy(b[from-at:to-at], p.data[from-p.at:])
	}
	return n, err
}
