package blkid

import (
	"encoding/binary"
	"fmt"
	"strings"
)

var le, be = binary.LittleEndian, binary.BigEndian

// ext is ext2, ext3 and ext4, which differ in the features that they use.
func ext(r reader, c *Content) bool {
	const (
		hasJournal    = 0x4              // compatible
		journalDevice = 0x8              // incompatible
		ext3Incompat  = 0x2 | 0x4 | 0x10 // file types, needs recovery, meta block groups
		ext3ReadOnly  = 0x1 | 0x2 | 0x4  // sparse superblocks, large files, btree directories
	)
	sb := r.at(1024, 256)
	if le.Uint16(sb[56:]) != 0xef53 {
		return false
	}
	compat, incompat, readOnly := le.Uint32(sb[92:]), le.Uint32(sb[96:]), le.Uint32(sb[100:])
	switch {
	case incompat&journalDevice != 0:
		c.Type = "jbd"
	case incompat&^ext3Incompat != 0 || readOnly&^ext3ReadOnly != 0:
		c.Type = "ext4"
	case compat&hasJournal != 0:
		c.Type = "ext3"
	default:
		c.Type = "ext2"
	}
	c.UUID, c.Label = uuid(sb[104:120]), text(sb[120:136])
	c.Version = fmt.Sprintf("%d.%d", le.Uint32(sb[76:]), le.Uint16(sb[62:]))
	c.BlockSize = 1024 << min(le.Uint32(sb[24:]), 6)
	return true
}

func erofs(r reader, c *Content) bool {
	sb := r.at(1024, 128)
	if le.Uint32(sb) != 0xe0f5e1e2 {
		return false
	}
	c.Type, c.UUID, c.Label = "erofs", uuid(sb[48:64]), text(sb[64:80])
	c.BlockSize = 1 << min(sb[12], 16)
	return true
}

func squashfs(r reader, c *Content) bool {
	sb := r.at(0, 96)
	if string(sb[:4]) != "hsqs" || le.Uint16(sb[28:]) < 4 {
		return false
	}
	c.Type, c.Version = "squashfs", fmt.Sprintf("%d.%d", le.Uint16(sb[28:]), le.Uint16(sb[30:]))
	return true
}

func xfs(r reader, c *Content) bool {
	sb := r.at(0, 128)
	if string(sb[:4]) != "XFSB" {
		return false
	}
	c.Type, c.UUID, c.Label = "xfs", uuid(sb[32:48]), text(sb[108:120])
	c.BlockSize = int(be.Uint16(sb[102:])) // sectors: what a disk must be able to write at once
	return true
}

func btrfs(r reader, c *Content) bool {
	sb := r.at(64<<10, 1024)
	if string(sb[64:72]) != "_BHRfS_M" {
		return false
	}
	c.Type, c.UUID, c.Label = "btrfs", uuid(sb[32:48]), text(sb[299:555])
	c.BlockSize = int(le.Uint32(sb[144:]))
	return true
}

// iso9660 has no UUID; the time of writing, to a hundredth of a second, stands for it.
func iso9660(r reader, c *Content) bool {
	sb := r.at(32<<10, 2048)
	if string(sb[1:6]) != "CD001" {
		return false
	}
	c.Type, c.Label, c.BlockSize = "iso9660", jolietLabel(r, text(sb[40:72])), int(le.Uint16(sb[128:]))
	for _, at := range []int{830, 813} { // modified, created
		if t := string(sb[at : at+16]); strings.Trim(t, "0\x00") != "" {
			c.UUID = fmt.Sprintf("%s-%s-%s-%s-%s-%s-%s", t[:4], t[4:6], t[6:8], t[8:10], t[10:12], t[12:14], t[14:16])
			break
		}
	}
	return true
}
