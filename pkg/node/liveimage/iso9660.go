package liveimage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// The sectors before the first file. Section numbers in this file are those of ECMA-119.
const (
	primarySector = 16 + iota
	bootRecordSector
	terminatorSector
	littleTableSector
	bigTableSector
	directorySector
	catalogSector
	firstFileSector
)

func (v *volume) sector(number int) []byte { return v.header[number*live.ISOSector:][:live.ISOSector] }

// putPartitionTable lets UEFI firmware find the ESP on a USB stick. An MBR, unlike a GPT, is also
// right on a stick that is larger than the image. Some BIOSes boot only a disk with an active partition.
func (v *volume) putPartitionTable() {
	const tableAt, active, typeESP, beyondCHS = 446, "\x80", "\xef", "\xfe\xff\xff"
	entry := v.header[tableAt:]
	copy(entry, active+beyondCHS+typeESP+beyondCHS)
	binary.LittleEndian.PutUint32(entry[8:], uint32(v.esp.sector*live.ISOSector/diskSector))
	binary.LittleEndian.PutUint32(entry[12:], uint32(v.esp.size/diskSector))
	v.header[510], v.header[511] = 0x55, 0xaa
}

// putDescriptors writes the primary volume descriptor (8.4), El Torito's boot record and the
// path tables (9.4).
func (v *volume) putDescriptors() {
	const pathTableSize = 10
	d := v.sector(primarySector)
	copy(d, "\x01CD001\x01")
	copy(d[8:72], fmt.Sprintf("%32s%-32s", "", live.Label))
	copy(d[80:], bothOrders(v.sectors))
	copy(d[120:], []byte{1, 0, 0, 1, 1, 0, 0, 1, 0, live.ISOSector >> 8, live.ISOSector >> 8, 0}) // volume 1 of 1; block size
	copy(d[132:], bothOrders(pathTableSize))
	binary.LittleEndian.PutUint32(d[140:], littleTableSector)
	binary.BigEndian.PutUint32(d[148:], bigTableSector)
	copy(d[156:], directoryRecord("\x00"))
	copy(d[190:813], bytes.Repeat([]byte{' '}, live.ISOSector))
	copy(d[813:], strings.Repeat("0000000000000000\x00", 4)) // no dates
	d[881] = 1

	boot := v.sector(bootRecordSector)
	copy(boot, "\x00CD001\x01EL TORITO SPECIFICATION")
	binary.LittleEndian.PutUint32(boot[71:], catalogSector)
	copy(v.sector(terminatorSector), "\xffCD001\x01")
	copy(v.sector(littleTableSector), []byte{1, 0, directorySector, 0, 0, 0, 1, 0})
	copy(v.sector(bigTableSector), []byte{1, 0, 0, 0, 0, directorySector, 0, 1})
}

// putCatalog writes the boot catalog of El Torito 1.0: a default entry, and one section for UEFI if
// the default is for a BIOS.
func (v *volume) putCatalog() {
	const size, platformBIOS, platformUEFI, lastSection = 32, 0, 0xef, 0x91
	const grubLoadSize, restOfVolume = live.ISOSector / diskSector, 0
	entry := func(to []byte, image isoFile, sectors uint16) {
		to[0] = 0x88 // bootable, without emulation
		binary.LittleEndian.PutUint16(to[6:], sectors)
		binary.LittleEndian.PutUint32(to[8:], uint32(image.sector))
	}
	c := v.sector(catalogSector)
	c[0], c[30], c[31] = 1, 0x55, 0xaa
	if v.grub.size == 0 {
		c[1] = platformUEFI
		entry(c[size:], v.esp, restOfVolume)
	} else {
		c[1] = platformBIOS
		entry(c[size:], v.grub, grubLoadSize)
		copy(c[2*size:], []byte{lastSection, platformUEFI, 1, 0})
		entry(c[3*size:], v.esp, restOfVolume)
	}
	var sum uint16
	for word := range slices.Chunk(c[:size], 2) {
		sum += binary.LittleEndian.Uint16(word)
	}
	binary.LittleEndian.PutUint16(c[28:], -sum)
}

func (v *volume) putDirectory() {
	records := slices.Concat(directoryRecord("\x00"), directoryRecord("\x01"))
	slices.SortFunc(v.files, func(a, b isoFile) int { return strings.Compare(a.name, b.name) })
	for _, file := range v.files {
		base, extension, _ := strings.Cut(strings.ToUpper(file.name), ".")
		records = append(records, record(base+"."+extension+";1", file, 0)...)
	}
	copy(v.sector(directorySector), records)
}

func directoryRecord(name string) []byte {
	const isDirectory = 2
	return record(name, isoFile{sector: directorySector, size: live.ISOSector}, isDirectory)
}

// record returns a directory record (9.1).
func record(name string, file isoFile, flags byte) []byte {
	r := make([]byte, 33+(len(name)|1))
	r[0], r[25], r[32] = byte(len(r)), flags, byte(len(name))
	copy(r[2:], bothOrders(file.sector))
	copy(r[10:], bothOrders(file.size))
	copy(r[18:], []byte{2026 - 1900, 1, 1})
	copy(r[28:], []byte{1, 0, 0, 1}) // on volume 1
	copy(r[33:], name)
	return r
}

func bothOrders(n int64) []byte {
	return binary.BigEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(n)), uint32(n))
}
