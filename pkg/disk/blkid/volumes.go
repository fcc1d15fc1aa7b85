package blkid

import "fmt"

func luks(r reader, c *Content) bool {
	header := r.at(0, 208)
	if string(header[:6]) != "LUKS\xba\xbe" {
		return false
	}
	version := be.Uint16(header[6:])
	c.Type, c.Version, c.UUID = "crypto_LUKS", fmt.Sprint(version), text(header[168:208])
	if version > 1 {
		c.Label = text(header[24:72])
	}
	return true
}

// raid is a member of an md array with metadata 1.1 or 1.2, which stands near the start.
func raid(r reader, c *Content) bool {
	for i, offset := range []int64{0, 4 << 10} {
		header := r.at(offset, 152)
		if le.Uint32(header) == 0xa92b4efc && le.Uint32(header[4:]) == 1 && le.Uint64(header[144:]) == uint64(offset/512) {
			c.Type, c.Version = "linux_raid_member", fmt.Sprintf("1.%d", i+1)
			c.UUID, c.Label = uuid(header[16:32]), text(header[32:64])
			return true
		}
	}
	return false
}

// verity is the partition that holds the hash tree of a dm-verity volume.
func verity(r reader, c *Content) bool {
	header := r.at(0, 512)
	if string(header[:8]) != "verity\x00\x00" {
		return false
	}
	c.Type, c.Version, c.UUID = "DM_verity_hash", fmt.Sprint(le.Uint32(header[8:])), uuid(header[16:32])
	return true
}

// lvm is a physical volume of LVM2. Its label stands in one of the first four sectors.
func lvm(r reader, c *Content) bool {
	for sector := range int64(4) {
		header := r.at(sector*512, 512)
		start := le.Uint32(header[20:])
		if string(header[:8]) != "LABELONE" || string(header[24:32]) != "LVM2 001" || start > 512-32 {
			continue
		}
		id := string(header[start : start+32])
		c.Type, c.Version = "LVM2_member", "LVM2 001"
		c.UUID = fmt.Sprintf("%s-%s-%s-%s-%s-%s-%s", id[:6], id[6:10], id[10:14], id[14:18], id[18:22], id[22:26], id[26:])
		return true
	}
	return false
}

// swap stands at the end of the first page of the machine that made it.
func swap(r reader, c *Content) bool {
	for _, page := range []int64{4 << 10, 8 << 10, 16 << 10, 64 << 10} {
		if r.has(page-10, "SWAPSPACE2") {
			header := r.at(1024, 44)
			c.Type, c.Version = "swap", fmt.Sprint(le.Uint32(header))
			c.UUID, c.Label = uuid(header[12:28]), text(header[28:44])
			return true
		}
	}
	return false
}
