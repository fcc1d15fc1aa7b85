// Package secureboot signs boot images with an owner's keys, and predicts whether UEFI firmware
// will start one. updatectl and `corebox vm` sign with it, and package bootdisk checks an update
// with it. It does not decide what a signed image trusts once it runs: package boot does.
//
// The formats are Authenticode for PE files, and chapters 8.2 and 32 of the UEFI Specification.
// See docs/adr/0060-secure-boot.md.
package secureboot

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	maxSignatures = 1 << 20 // bytes of a program's certificate table

	// Offsets from the start of the optional header.
	checksumAt      = 64
	securityEntryAt = 112 + 8*pe.IMAGE_DIRECTORY_ENTRY_SECURITY

	certificateRevision = 0x200
	typeAuthenticode    = 2
)

// A program is a 64-bit PE file whose headers lie within it.
type program struct {
	r        *io.SectionReader
	fileAt   int64
	file     pe.FileHeader
	options  pe.OptionalHeader64
	sections []pe.SectionHeader32
}

// A certificateHeader is a WIN_CERTIFICATE. Length includes it.
type certificateHeader struct {
	Length         uint32
	Revision, Type uint16
}

func section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

func parseProgram(r *io.SectionReader) (*program, error) {
	var dos struct {
		Magic [2]byte
		_     [58]byte
		PE    uint32
	}
	err := binary.Read(io.NewSectionReader(r, 0, r.Size()), binary.LittleEndian, &dos)
	if err != nil || string(dos.Magic[:]) != "MZ" {
		return nil, errors.New("it is not an EFI program")
	}
	var headers struct {
		Magic   [4]byte
		File    pe.FileHeader
		Options pe.OptionalHeader64
	}
	rest := io.NewSectionReader(r, int64(dos.PE), r.Size())
	err = binary.Read(rest, binary.LittleEndian, &headers)
	complete := int(headers.File.SizeOfOptionalHeader) == binary.Size(headers.Options)
	if err != nil || string(headers.Magic[:]) != "PE\x00\x00" || headers.Options.Magic != 0x20b || !complete {
		return nil, errors.New("it is not a 64-bit EFI program")
	}
	p := &program{r: r, fileAt: int64(dos.PE) + 4, file: headers.File, options: headers.Options}
	p.sections = make([]pe.SectionHeader32, p.file.NumberOfSections)
	if err := binary.Read(rest, binary.LittleEndian, p.sections); err != nil {
		return nil, errors.New("its section table is truncated")
	}
	return p, p.checkBounds()
}

func (p *program) optionsAt() int64 { return p.fileAt + int64(binary.Size(p.file)) }

func (p *program) tableAt() int64 { return p.optionsAt() + int64(binary.Size(p.options)) }

// certificates locates the signatures. Its address is an offset in the file.
func (p *program) certificates() pe.DataDirectory {
	return p.options.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY]
}

// contentSize is the size of the file without its signatures.
func (p *program) contentSize() int64 { return p.r.Size() - int64(p.certificates().Size) }

func (p *program) checkBounds() error {
	table := p.certificates()
	endsFile := int64(table.VirtualAddress) == p.contentSize()
	if table.Size > 0 && !endsFile {
		return errors.New("its signatures are not at the end of the file")
	}
	if table.Size > maxSignatures {
		return fmt.Errorf("it has more than %d bytes of signatures", maxSignatures)
	}
	headerSize := int64(p.options.SizeOfHeaders)
	if headerSize < p.tableAt()+int64(binary.Size(p.sections)) || headerSize > p.contentSize() {
		return errors.New("its header is invalid")
	}
	total := headerSize
	for _, s := range p.sections {
		total += int64(s.SizeOfRawData)
		if int64(s.PointerToRawData)+int64(s.SizeOfRawData) > p.contentSize() || total > p.contentSize() {
			return errors.New("it is truncated")
		}
	}
	return nil
}

// digest is the Authenticode hash: the headers without the checksum and the place of the
// signatures, the sections in the file's order, and then as many bytes as are left to count.
func (p *program) digest() ([]byte, error) {
	type span struct{ from, to int64 }
	checksum, entry, hashed := p.optionsAt()+checksumAt, p.optionsAt()+securityEntryAt, int64(p.options.SizeOfHeaders)
	spans := []span{{0, checksum}, {checksum + 4, entry}, {entry + 8, hashed}}
	byOffset := func(a, b pe.SectionHeader32) int { return cmp.Compare(a.PointerToRawData, b.PointerToRawData) }
	for _, s := range slices.SortedStableFunc(slices.Values(p.sections), byOffset) {
		spans = append(spans, span{int64(s.PointerToRawData), int64(s.PointerToRawData) + int64(s.SizeOfRawData)})
		hashed += int64(s.SizeOfRawData)
	}
	sum, buffer := sha256.New(), make([]byte, 256<<10)
	for _, s := range append(spans, span{hashed, p.contentSize()}) {
		if _, err := io.CopyBuffer(sum, io.NewSectionReader(p.r, s.from, s.to-s.from), buffer); err != nil {
			return nil, err
		}
	}
	return sum.Sum(nil), nil
}

// signatures returns the PKCS #7 messages of the certificate table.
func (p *program) signatures() ([][]byte, error) {
	table := make([]byte, p.certificates().Size)
	if _, err := io.ReadFull(io.NewSectionReader(p.r, p.contentSize(), int64(len(table))), table); err != nil {
		return nil, err
	}
	var messages [][]byte
	for len(table) > 0 {
		var header certificateHeader
		size, err := binary.Decode(table, binary.LittleEndian, &header)
		if err != nil || int64(header.Length) <= int64(size) || int64(header.Length) > int64(len(table)) {
			return nil, errors.New("its certificate table is damaged")
		}
		if header.Type == typeAuthenticode {
			messages = append(messages, table[size:header.Length])
		}
		table = table[min(aligned(int(header.Length)), len(table)):]
	}
	return messages, nil
}

func aligned(size int) int { return (size + 7) &^ 7 }

// signProgram returns a copy of a program with one signature, in place of any that it had.
func signProgram(data []byte, key certifiedKey) ([]byte, error) {
	p, err := parseProgram(section(data))
	if err != nil {
		return nil, err
	}
	content := make([]byte, aligned(int(p.contentSize())))
	copy(content, data[:p.contentSize()])
	entry := content[p.optionsAt()+securityEntryAt:][:8]
	clear(entry)
	clear(content[p.optionsAt()+checksumAt:][:4]) // firmware ignores it
	p, err = parseProgram(section(content))
	if err != nil {
		return nil, err
	}
	digest, err := p.digest()
	if err != nil {
		return nil, err
	}
	message, err := signDigest(digest, key)
	if err != nil {
		return nil, err
	}
	header := certificateHeader{Revision: certificateRevision, Type: typeAuthenticode}
	header.Length = uint32(binary.Size(header) + len(message))
	table := make([]byte, aligned(int(header.Length)))
	copy(table, slices.Concat(encode(header), message))
	copy(entry, encode(pe.DataDirectory{VirtualAddress: uint32(len(content)), Size: uint32(len(table))}))
	return append(content, table...), nil
}

// encode lays out a structure of numbers, which cannot fail.
func encode[T certificateHeader | listHeader | updateHeader | efiTime | pe.DataDirectory | uint32 | []uint16](value T) []byte {
	data, _ := binary.Append(nil, binary.LittleEndian, value)
	return data
}
