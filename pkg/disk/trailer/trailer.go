// Package trailer recognises the formats that have their signature at the end of a device, and
// leave its start to the data: DRBD, the RAID of firmware, and md's metadata 0.90 and 1.0.
// The magic number is all that is read, which is enough to keep a device from being taken for
// blank. Package blkid and the survey of a config's disks use it.
package trailer

import "io"

type signature struct {
	name  string // as util-linux calls it
	align int64  // the device's size is rounded down to this
	back  int64  // from there to the magic number
	magic string
}

func signatures() []signature {
	const sector, md, intel = 512, "\xfc\x4e\x2b\xa9", "Intel Raid ISM Cfg Sig. "
	const zfs = "\x00\x00\x00\x07version" // the first pair in a label's nvlist
	all := []signature{
		{"linux_raid_member", 4 << 10, 8 << 10, md + "\x01\x00\x00\x00"},
		{"linux_raid_member", 64 << 10, 64 << 10, md + "\x00\x00\x00\x00"},
		{"linux_raid_member", 64 << 10, 64 << 10, "\xa9\x2b\x4e\xfc\x00\x00\x00\x00"},
		{"drbd", 4 << 10, 4<<10 - 60, "\x83\x74\x02\x6b"},
		{"drbd", 4 << 10, 4<<10 - 60, "\x83\x74\x02\x6c"},
		{"drbd", 4 << 10, 4<<10 - 60, "\x83\x74\x02\x6d"},
		{"isw_raid_member", sector, 2 * sector, intel},
		{"isw_raid_member", 4 << 10, 8 << 10, intel},
		{"ddf_raid_member", sector, sector, "\xde\x11\xde\x11"},
		{"ddf_raid_member", sector, sector, "\x11\xde\x11\xde"},
		{"ddf_raid_member", sector, 257 * sector, "\xde\x11\xde\x11"},
		{"ddf_raid_member", sector, 257 * sector, "\x11\xde\x11\xde"},
		{"lsi_mega_raid_member", sector, sector, "$XIDE$"},
		{"adaptec_raid_member", sector, sector, "\x37\xfc\x4d\x1e"},
		{"nvidia_raid_member", sector, 2 * sector, "NVIDIA  "},
		{"silicon_medley_raid_member", sector, sector - 0x60, "\x00\x00\x00\x2f"},
		{"hpt45x_raid_member", sector, 11 * sector, "\xf3\x16\x78\x5a"},
		{"hpt45x_raid_member", sector, 11 * sector, "\xfd\x16\x78\x5a"},
		{"via_raid_member", sector, sector, "\x55\xaa\x00"},
		{"via_raid_member", sector, sector, "\x55\xaa\x01"},
		{"via_raid_member", sector, sector, "\x55\xaa\x02"},
		{"jmicron_raid_member", sector, sector, "JM"},
		{"zfs_member", 256 << 10, 256<<10 - 16<<10 - 20, zfs},
	}
	for _, sectors := range []int64{16, 63, 255, 256, 399, 591, 675, 735, 911, 951, 974, 991, 3087} {
		all = append(all, signature{"promise_fasttrack_raid_member", sector, sectors * sector, "Promise Technology, Inc."})
	}
	return all
}

// Type returns the format whose signature a device of size bytes has at its end, or "".
func Type(r io.ReaderAt, size int64) (string, error) {
	for _, s := range signatures() {
		offset := size - size%s.align - s.back
		if offset <= 0 {
			continue
		}
		found := make([]byte, len(s.magic))
		if _, err := r.ReadAt(found, offset); err != nil {
			return "", err
		}
		if string(found) == s.magic {
			return s.name, nil
		}
	}
	return "", nil
}
