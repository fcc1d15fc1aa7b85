package blkid

import (
	"fmt"
	"slices"
)

// fat is FAT12, FAT16 and FAT32. The label is that of the root directory's volume entry;
// the copy in the boot sector is often stale.
func fat(r reader, c *Content) bool {
	boot := r.at(0, 512)
	sectorSize, perCluster := int64(le.Uint16(boot[11:])), int64(boot[13])
	reserved, copies := int64(le.Uint16(boot[14:])), int64(boot[16])
	validSize := slices.Contains([]int64{512, 1024, 2048, 4096}, sectorSize)
	if boot[510] != 0x55 || boot[511] != 0xaa || !validSize || perCluster == 0 || perCluster&(perCluster-1) != 0 || reserved == 0 || copies == 0 {
		return false
	}
	var root, rootSize int64
	var ids []byte // the signature of the extended boot record, serial number, label, type
	sectorsPerFAT := int64(le.Uint16(boot[22:]))
	if sectorsPerFAT != 0 {
		ids = boot[38:62]
		root = (reserved + copies*sectorsPerFAT) * sectorSize
		rootSize = int64(le.Uint16(boot[17:])) * 32
		c.Version = text(ids[16:24])
	} else {
		ids = boot[66:90]
		sectorsPerFAT = int64(le.Uint32(boot[36:]))
		cluster := int64(le.Uint32(boot[44:]))
		root = (reserved + copies*sectorsPerFAT + (cluster-2)*perCluster) * sectorSize
		rootSize = perCluster * sectorSize
		c.Version = "FAT32"
	}
	if ids[0] != 0x28 && ids[0] != 0x29 || string(ids[16:19]) != "FAT" {
		return false
	}
	c.Type, c.BlockSize = "vfat", int(sectorSize)
	if serial := le.Uint32(ids[1:]); serial != 0 {
		c.UUID = fmt.Sprintf("%04X-%04X", serial>>16, serial&0xffff)
	}
	c.Label = volumeEntry(r.at(root, int(rootSize)))
	return true
}

// volumeEntry looks through the 32-byte entries of a FAT directory.
func volumeEntry(dir []byte) string {
	const volume, longName, erased = 0x08, 0x0f, 0xe5
	for entry := range slices.Chunk(dir, 32) {
		if entry[0] == 0 {
			break
		}
		if attributes := entry[11]; entry[0] != erased && attributes&longName != longName && attributes&volume != 0 {
			return text(entry[:11])
		}
	}
	return ""
}
