package disks

import (
	"encoding/binary"
	"encoding/hex"
	"io"
	"strings"
)

// A member is what a device's md superblock says (linux/raid/md_p.h).
type member struct {
	uuid  string // of the array, in hexadecimal; "" for metadata 0.90
	name  string // of the array, without the host
	level int
}

// readMember returns nil for a device that is not part of an array.
func readMember(r *io.SectionReader) (*member, error) {
	const (
		magic                                        = 0xa92b4efc
		versionAt, uuidAt, nameAt, levelAt, offsetAt = 4, 16, 32, 72, 144
		sector                                       = 512
	)
	le := binary.LittleEndian
	// Metadata 1.2, 1.1, 1.0 and 0.90. The last two leave a mirror's filesystem at the start.
	offsets := []int64{4 << 10, 0, (r.Size() - 8<<10) &^ (4<<10 - 1), r.Size()&^(64<<10-1) - 64<<10}
	super := make([]byte, 256)
	for _, offset := range offsets {
		if offset < 0 || offset+int64(len(super)) > r.Size() {
			continue
		}
		if _, err := r.ReadAt(super, offset); err != nil {
			return nil, err
		}
		if le.Uint32(super) != magic {
			continue
		}
		if le.Uint32(super[versionAt:]) == 0 {
			return &member{}, nil
		}
		if le.Uint64(super[offsetAt:]) != uint64(offset/sector) {
			continue // belongs to the disk's last partition
		}
		name, _, _ := strings.Cut(string(super[nameAt:][:32]), "\x00")
		return &member{
			uuid:  hex.EncodeToString(super[uuidAt:][:16]),
			name:  name[strings.IndexByte(name, ':')+1:],
			level: int(int32(le.Uint32(super[levelAt:]))),
		}, nil
	}
	return nil, nil
}
