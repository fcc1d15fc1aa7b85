package ext4

import (
	"errors"
	"fmt"
	"io"
)

// SizeOf returns how many bytes of its partition a file system takes. It may be mounted.
func SizeOf(r io.ReaderAt) (int64, error) {
	const (
		blocksLowAt, blockShiftAt, blocksHighAt = 0x4, 0x18, 0x150
		is64Bit                                 = 0x80 // an incompatible feature
		maxBlockShift                           = 6
	)
	var s superblock
	if _, err := r.ReadAt(s[:], primaryAt); err != nil {
		return 0, fmt.Errorf("cannot read the superblock: %w", err)
	}
	if s.uint16(magicAt) != magic || s.uint32(blockShiftAt) > maxBlockShift {
		return 0, errors.New("cannot read the size of the file system: no ext4 superblock")
	}
	blocks := int64(s.uint32(blocksLowAt))
	if s.uint32(incompatAt)&is64Bit != 0 {
		blocks |= int64(s.uint32(blocksHighAt)) << 32
	}
	return blocks * (1024 << s.uint32(blockShiftAt)), nil
}
