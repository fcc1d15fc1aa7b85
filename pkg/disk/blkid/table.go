package blkid

import (
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"unicode/utf16"
)

// A Table is a partition table. Type is gpt, dos, or "" when there is none.
type Table struct {
	Type       string
	UUID       string // of the disk; the eight digits of a dos table's disk signature
	Partitions []Partition
}

// A Partition is one entry of a table.
type Partition struct {
	Number int    // as the kernel counts, from 1
	Kind   string // the UUID of the type, or 0x83 in a dos table
	UUID   string // what PARTUUID= means
	Name   string // what PARTLABEL= means; a dos table has none
	Start  int64  // in bytes
	Size   int64  // in bytes
}

// ReadTable reads the partition table of a disk. One that is damaged counts as none:
// the error is one of reading r.
func ReadTable(r io.ReaderAt) (Table, error) {
	src := reader{r, new(error)}
	for _, sectorSize := range []int64{512, 4096} {
		if t, ok := gpt(src, sectorSize); ok {
			return t, *src.err
		}
	}
	return dos(src), *src.err
}

// gpt reads the primary table (UEFI specification, 5.3).
func gpt(r reader, sectorSize int64) (Table, bool) {
	header := r.at(sectorSize, 512)
	size := le.Uint32(header[12:])
	if string(header[:8]) != "EFI PART" || size < 92 || size > 512 {
		return Table{}, false
	}
	sum := le.Uint32(header[16:])
	clear(header[16:20])
	count, entrySize := le.Uint32(header[80:]), le.Uint32(header[84:])
	if crc32.ChecksumIEEE(header[:size]) != sum || count > 1024 || entrySize < 128 || entrySize > 4096 {
		return Table{}, false
	}
	entries := r.at(int64(le.Uint64(header[72:]))*sectorSize, int(count*entrySize))
	if crc32.ChecksumIEEE(entries) != le.Uint32(header[88:]) {
		return Table{}, false
	}
	t := Table{Type: "gpt", UUID: guid(header[56:72])}
	for i := range int(count) {
		e := entries[i*int(entrySize):]
		kind := guid(e[:16])
		if kind == "" {
			continue
		}
		first, last := int64(le.Uint64(e[32:])), int64(le.Uint64(e[40:]))
		t.Partitions = append(t.Partitions, Partition{
			Number: i + 1, Kind: kind, UUID: guid(e[16:32]), Name: utf16Text(e[56:128]),
			Start: first * sectorSize, Size: (last - first + 1) * sectorSize,
		})
	}
	return t, true
}

// guid prints 16 bytes as UEFI stores them: the first three groups are little-endian.
func guid(b []byte) string {
	b = slices.Clone(b)
	slices.Reverse(b[0:4])
	slices.Reverse(b[4:6])
	slices.Reverse(b[6:8])
	return uuid(b)
}

func utf16Text(b []byte) string {
	var units []uint16
	for i := 0; i+1 < len(b); i += 2 {
		u := le.Uint16(b[i:])
		if u == 0 {
			break
		}
		units = append(units, u)
	}
	return string(utf16.Decode(units))
}

// dos reads a master boot record and the chain of its extended partition.
func dos(r reader) Table {
	const sector, protective = 512, 0xee
	mbr := r.at(0, sector)
	if mbr[510] != 0x55 || mbr[511] != 0xaa {
		return Table{}
	}
	signature := fmt.Sprintf("%08x", le.Uint32(mbr[440:]))
	t := Table{Type: "dos", UUID: signature}
	add := func(number int, e []byte, base int64) {
		t.Partitions = append(t.Partitions, Partition{
			Number: number, Kind: fmt.Sprintf("%#x", e[4]), UUID: fmt.Sprintf("%s-%02x", signature, number),
			Start: (base + int64(le.Uint32(e[8:]))) * sector, Size: int64(le.Uint32(e[12:])) * sector,
		})
	}
	var extended int64
	for i := range 4 {
		e := mbr[446+16*i:][:16]
		if e[0]&0x7f != 0 || e[4] == protective {
			return Table{} // a boot sector, or a GPT that is damaged
		}
		if e[4] == 0 {
			continue
		}
		add(i+1, e, 0)
		if isExtended(e[4]) {
			extended = int64(le.Uint32(e[8:]))
		}
	}
	if len(t.Partitions) == 0 && t.UUID == "00000000" {
		return Table{} // the boot sector of a file system
	}
	for number, at := 5, extended; at != 0 && number < 64; number++ {
		ebr := r.at(at*sector, sector)
		if ebr[510] != 0x55 || ebr[511] != 0xaa || ebr[450] == 0 {
			break
		}
		add(number, ebr[446:462], at)
		if !isExtended(ebr[466]) {
			break
		}
		at = extended + int64(le.Uint32(ebr[470:]))
	}
	return t
}

func isExtended(kind byte) bool { return kind == 0x05 || kind == 0x0f || kind == 0x85 }
