// Package fat writes a whole FAT32 file system at once, as an EFI system partition needs
// it: every file in one piece, nothing random. The builder of images and the installer use
// it. The updater changes an existing one through FS, atomically and without mounting it.
//
// The format: Microsoft, "FAT: General Overview of On-Disk Format", 1.03.
package fat

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"
)

// A File has a path with slashes, such as EFI/BOOT/BOOTX64.EFI. The folders come by
// themselves.
type File struct {
	Path string
	Data []byte
}

// A Volume says what Format makes.
type Volume struct {
	Size   int64  // in bytes
	Sector int    // of the disk: 512 or 4096
	Label  string // at most 11 upper-case letters
	Serial uint32 // 7C9E-6A01 in /dev/disk/by-uuid
	Time   time.Time
	// LargeFilesLast puts files of a MiB or more at the end of the volume.
	LargeFilesLast bool
}

const (
	cluster    = 4096
	largeFile  = 1 << 20
	reserved   = 32 // sectors before the first table
	endOfChain = 0x0fffffff
	minimum    = 65525 // clusters; with fewer it would be a FAT16
)

// layout is where things are, in sectors and clusters.
type layout struct {
	sectors, perCluster, table, clusters int
}

func (v Volume) layout() (layout, error) {
	l := layout{sectors: int(v.Size / int64(v.Sector)), perCluster: cluster / v.Sector}
	// Each table needs four bytes for every cluster that is left when both have their room.
	entries := v.Sector / 4
	l.table = (l.sectors-reserved)/(entries*l.perCluster+2) + 1
	l.clusters = (l.sectors - reserved - 2*l.table) / l.perCluster
	if l.clusters < minimum || l.clusters >= endOfChain-16 {
		return l, fmt.Errorf("cannot create a FAT32 of %d bytes: it would have %d clusters, and needs at least %d", v.Size, l.clusters, minimum)
	}
	return l, nil
}

// Format writes the volume to w, from offset 0. It leaves alone what no file uses, and
// expects nothing there.
func Format(w io.WriterAt, v Volume, files []File) error {
	l, err := v.layout()
	if err != nil {
		return err
	}
	root, err := tree(files)
	if err != nil {
		return err
	}
	chains := make([]uint32, 2, 1<<16)
	chains[0], chains[1] = 0x0ffffff8, endOfChain
	var last []*node
	needed := 0
	for _, n := range root.all() {
		needed += n.clusters()
		if v.LargeFilesLast && len(n.data) >= largeFile {
			last = append(last, n)
			continue
		}
		n.place(&chains)
	}
	if needed > l.clusters {
		return fmt.Errorf("cannot fit %d MiB into an EFI system partition of %d MiB", (needed+2)*cluster>>20, v.Size>>20)
	}
	firstFree, free := len(chains), l.clusters-needed
	chains = append(chains, make([]uint32, free)...)
	for _, n := range last {
		n.place(&chains)
	}
	// Folders and files first, then the tables that make them so.
	data := int64(reserved+2*l.table) * int64(v.Sector)
	if err := root.write(w, data, v); err != nil {
		return err
	}
	table := make([]byte, l.table*v.Sector)
	for i, next := range chains {
		binary.LittleEndian.PutUint32(table[4*i:], next)
	}
	for copy := range 2 {
		if _, err := w.WriteAt(table, int64(reserved+copy*l.table)*int64(v.Sector)); err != nil {
			return err
		}
	}
	boot, info := v.bootSector(l), v.infoSector(free, firstFree)
	for sector, b := range map[int][]byte{0: boot, 1: info, 6: boot, 7: info} {
		if _, err := w.WriteAt(b, int64(sector*v.Sector)); err != nil {
			return err
		}
	}
	return nil
}

func (v Volume) bootSector(l layout) []byte {
	b := make([]byte, v.Sector)
	copy(b, "\xeb\x58\x90COREBOX ")
	binary.LittleEndian.PutUint16(b[11:], uint16(v.Sector))
	b[13] = byte(l.perCluster)
	binary.LittleEndian.PutUint16(b[14:], reserved)
	b[16] = 2                                  // tables
	b[21] = 0xf8                               // fixed disk
	binary.LittleEndian.PutUint16(b[24:], 63)  // sectors and heads, which nothing asks for
	binary.LittleEndian.PutUint16(b[26:], 255) //
	binary.LittleEndian.PutUint32(b[32:], uint32(l.sectors))
	binary.LittleEndian.PutUint32(b[36:], uint32(l.table))
	binary.LittleEndian.PutUint32(b[44:], 2) // cluster of the root folder
	binary.LittleEndian.PutUint16(b[48:], 1) // sector of the free count
	binary.LittleEndian.PutUint16(b[50:], 6) // sector of the copy
	b[64], b[66] = 0x80, 0x29
	binary.LittleEndian.PutUint32(b[67:], v.Serial)
	copy(b[71:], fmt.Sprintf("%-11.11sFAT32   ", v.Label))
	b[510], b[511] = 0x55, 0xaa
	return b
}

func (v Volume) infoSector(free, firstFree int) []byte {
	b := make([]byte, v.Sector)
	copy(b, "RRaA")
	copy(b[484:], "rrAa")
	binary.LittleEndian.PutUint32(b[488:], uint32(free))
	binary.LittleEndian.PutUint32(b[492:], uint32(firstFree))
	b[510], b[511] = 0x55, 0xaa
	return b
}
