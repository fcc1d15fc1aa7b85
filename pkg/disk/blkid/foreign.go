package blkid

// foreign returns the type of a format that a node cannot use, or "". Its magic number is all
// that is read: that is enough to keep a device from being taken for blank and formatted.
func foreign(r reader) string {
	for _, f := range []struct {
		name   string
		offset int64
		magic  string
	}{
		{"zfs_member", 16<<10 + 20, "\x00\x00\x00\x07version"}, // the first pair in a label's nvlist
		{"ceph_bluestore", 0, "bluestore block device"},
		{"bcache", 4<<10 + 24, "\xc6\x85\x73\xf6\x4e\x1a\x45\xca"},
		{"bcachefs", 4<<10 + 24, "\xc6\x85\x73\xf6\x66\xce\x90\xa9"},
		{"stratis", 512 + 4, "!Stra0tis"},
		{"vdo", 0, "dmvdo001"},
		{"oracleasm", 32, "ORCLDISK"},
		{"VMFS_volume_member", 1 << 20, "\x0d\xd0\x01\xc0"},
		{"ntfs", 3, "NTFS    "},
		{"exfat", 3, "EXFAT   "},
		{"ReFS", 0, "\x00\x00\x00ReFS\x00"},
		{"BitLocker", 3, "-FVE-FS-"},
		{"apfs", 32, "NXSB"},
		{"hfsplus", 1 << 10, "H+\x00\x04"},
		{"f2fs", 1 << 10, "\x10\x20\xf5\xf2"},
		{"jfs", 32 << 10, "JFS1"},
		{"udf", 32<<10 + 1, "BEA01"},
		{"reiserfs", 64<<10 + 52, "ReIsEr"},
		{"gfs2", 64 << 10, "\x01\x16\x19\x70"},
		{"ocfs2", 1 << 10, "OCFSV2"},
		{"ocfs2", 2 << 10, "OCFSV2"},
		{"ocfs2", 4 << 10, "OCFSV2"},
		{"ocfs2", 8 << 10, "OCFSV2"},
	} {
		if r.has(f.offset, f.magic) {
			return f.name
		}
	}
	return ""
}
