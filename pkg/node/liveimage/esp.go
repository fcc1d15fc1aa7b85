package liveimage

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// The ISO's EFI system partition is a FAT16 with one file, because a FAT32 as package fat writes
// it has at least 256 MiB. The format: Microsoft, "FAT: General Overview of On-Disk Format", 1.03.
const (
	diskSector    = 512
	clusterSize   = 8192
	reservedSize  = 2048 // keeps the clusters on ISO sectors
	tableSize     = 128 << 10
	rootEntries   = 512
	entrySize     = 32
	dataAt        = reservedSize + 2*tableSize + rootEntries*entrySize
	firstCluster  = 2
	fewestFAT16   = 4085 + 16 // clusters, with the margin that the specification asks for
	mostFAT16     = 65525 - 16
	endOfChain    = 0xffff
	directoryFlag = 0x10
)

// espAround returns what comes before a file of so many bytes in a file system that holds it at
// path, and the size of that file system. All names in the path have the form 8.3, in upper case.
func espAround(path string, size int64) (head []byte, total int64, err error) {
	names := strings.Split(path, "/")
	directories := len(names) - 1
	used := directories + int((size+clusterSize-1)/clusterSize)
	if used > mostFAT16 {
		return nil, 0, fmt.Errorf("cannot fit a live image of %d MiB into the ISO's EFI system partition", size>>20)
	}
	total = dataAt + int64(max(used, fewestFAT16))*clusterSize
	head = make([]byte, dataAt+directories*clusterSize)
	putBootSector(head, total)
	putTables(head, directories, used)
	parent, entries := 0, head[reservedSize+2*tableSize:] // the root directory has the number 0
	for i, name := range names[:directories] {
		cluster := firstCluster + i
		putEntry(entries, name, directoryFlag, cluster, 0)
		entries = head[dataAt+i*clusterSize:]
		putEntry(entries, ".", directoryFlag, cluster, 0)
		putEntry(entries[entrySize:], "..", directoryFlag, parent, 0)
		parent, entries = cluster, entries[2*entrySize:]
	}
	base, extension, _ := strings.Cut(names[directories], ".")
	putEntry(entries, fmt.Sprintf("%-8s%s", base, extension), 0, firstCluster+directories, size)
	return head, total, nil
}

func putBootSector(b []byte, total int64) {
	le := binary.LittleEndian
	copy(b, "\xeb\x3c\x90COREBOX ")
	le.PutUint16(b[11:], diskSector)
	b[13] = clusterSize / diskSector
	le.PutUint16(b[14:], reservedSize/diskSector)
	b[16] = 2 // tables
	le.PutUint16(b[17:], rootEntries)
	b[21] = 0xf8 // fixed disk
	le.PutUint16(b[22:], tableSize/diskSector)
	le.PutUint16(b[24:], 32) // sectors of a track
	le.PutUint16(b[26:], 64) // heads
	le.PutUint32(b[32:], uint32(total/diskSector))
	b[36], b[38] = 0x80, 0x29 // drive number; the next three fields are there
	copy(b[39:], "LIVE"+"NO NAME    "+"FAT16   ")
	b[510], b[511] = 0x55, 0xaa
}

// putTables gives each directory one cluster, and the file the rest of those that are used.
func putTables(head []byte, directories, used int) {
	table := head[reservedSize:][:tableSize]
	copy(table, "\xf8\xff\xff\xff")
	for i := range used {
		next := firstCluster + i + 1
		if i < directories || i == used-1 {
			next = endOfChain
		}
		binary.LittleEndian.PutUint16(table[2*(firstCluster+i):], uint16(next))
	}
	copy(head[reservedSize+tableSize:], table)
}

func putEntry(b []byte, name string, flags byte, cluster int, size int64) {
	const date = (2026-1980)<<9 | 1<<5 | 1
	copy(b, fmt.Sprintf("%-11s", name))
	b[11] = flags
	binary.LittleEndian.PutUint16(b[24:], date)
	binary.LittleEndian.PutUint16(b[26:], uint16(cluster))
	binary.LittleEndian.PutUint32(b[28:], uint32(size))
}
