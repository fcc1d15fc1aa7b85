//go:build !client

package takeover

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// This file surveys which disks belong together, in arrays of md, LVM, Btrfs and ZFS.

// addArray notes what a device has in common with those of other disks. A rescue system may not have assembled
// an array, so its members count too.
func (s Server) addArray(d *disk, device block.Device, content blkid.Content) {
	id, isRedundant := "", false
	switch content.Type {
	case "linux_raid_member":
		var level int32
		id, level = raidMember(device)
		isRedundant = level > 0
	case "btrfs": // one that is not mounted does not tell
		dir := "/sys/fs/btrfs/" + content.UUID
		id, isRedundant = content.UUID, !s.has(dir) || len(s.glob(dir+"/allocation/data/raid[156]*")) > 0
		members, _ := os.ReadDir(s.path(dir + "/devices")) // its mounts name any one of them
		for _, member := range members {
			d.Volumes = append(d.Volumes, member.Name())
		}
	case "zfs_member": // nor does any pool
		id, isRedundant = "of the pool "+poolGUID(device), true
	}
	name := content.Type + " " + id
	if id != "" {
		d.Volumes = append(d.Volumes, name)
	}
	if isRedundant {
		d.Redundant = append(d.Redundant, name)
	}
	level := s.read("/sys/class/block/" + device.Name + "/md/level")
	isMirroredLV := slices.ContainsFunc(device.Parents, func(parent string) bool {
		mapped := s.read("/sys/class/block/" + parent + "/dm/name")
		return strings.Contains(mapped, "_rmeta_") || strings.Contains(mapped, "_mimage_")
	})
	if isMirroredLV || (strings.HasPrefix(level, "raid") && level != "raid0") {
		d.Redundant = append(d.Redundant, device.Name)
	}
}

// readAt returns zeros for what it cannot read.
func readAt(device block.Device, offset int64, size int) []byte {
	data := make([]byte, size)
	f, err := os.Open(device.Path)
	if err != nil {
		return data
	}
	defer func() { _ = f.Close() }() // it was only read
	_, _ = f.ReadAt(data, offset)
	return data
}

// raidMember reads md's superblock, for the array's UUID and its level. Striped and linear arrays have 0 and -1.
func raidMember(device block.Device) (id string, level int32) {
	const magic = "\xfc\x4e\x2b\xa9"
	// The versions 1.1, 1.2, 1.0 and 0.90 have it at these offsets.
	for _, offset := range []int64{0, 4 << 10, device.Size&^(4<<10-1) - 8<<10, device.Size&^(64<<10-1) - 64<<10} {
		header := readAt(device, offset, 76)
		switch string(header[:8]) {
		case magic + "\x01\x00\x00\x00":
			return fmt.Sprintf("%x", header[16:32]), int32(binary.LittleEndian.Uint32(header[72:]))
		case magic + "\x00\x00\x00\x00":
			return fmt.Sprintf("%x%x", header[20:24], header[52:64]), int32(binary.LittleEndian.Uint32(header[28:]))
		}
	}
	return "", 0
}

// poolGUID reads the first label of a ZFS device, which is a list of pairs in XDR. It returns "" if that names no pool.
func poolGUID(device block.Device) string {
	const nameTypeAndCount = "\x00\x00\x00\x09pool_guid\x00\x00\x00" + "\x00\x00\x00\x08" + "\x00\x00\x00\x01"
	_, value, _ := bytes.Cut(readAt(device, 16<<10, 4<<10), []byte(nameTypeAndCount))
	return fmt.Sprintf("%.8x", value)
}
