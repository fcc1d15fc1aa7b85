package ext4

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// A superblock is the on-disk structure of Documentation/filesystems/ext4/super.rst.
type superblock [1024]byte

// Byte offsets in a superblock.
const (
	magicAt      = 0x38
	stateAt      = 0x3a
	incompatAt   = 0x60
	roCompatAt   = 0x64
	uuidAt       = 0x68
	orphanListAt = 0xe8
	errorCountAt = 0x194
	checksumAt   = 0x3fc
)

const (
	magic = 0xef53

	stateClean  = 1
	stateErrors = 2

	needsRecovery = 0x4     // an incompatible feature, set while mounted
	metadataCsum  = 0x400   // a read-only compatible feature
	orphanPresent = 0x10000 // a read-only compatible feature, set while mounted

	primaryAt      = 1024
	blocksPerGroup = 32768
)

func (s *superblock) uint16(at int) uint16 { return binary.LittleEndian.Uint16(s[at:]) }
func (s *superblock) uint32(at int) uint32 { return binary.LittleEndian.Uint32(s[at:]) }
func (s *superblock) uuid() []byte         { return s[uuidAt:][:16] }

func (s *superblock) checksum() uint32 {
	return ^crc32.Checksum(s[:checksumAt], crc32.MakeTable(crc32.Castagnoli))
}

func (s *superblock) valid() bool {
	if s.uint16(magicAt) != magic {
		return false
	}
	hasChecksum := s.uint32(roCompatAt)&metadataCsum != 0
	return !hasChecksum || s.uint32(checksumAt) == s.checksum()
}

// markUnmounted makes a copy that the kernel took of a mounted file system look like one that
// mke2fs wrote, and reports whether that changed it.
func (s *superblock) markUnmounted() bool {
	incompat, roCompat := s.uint32(incompatAt), s.uint32(roCompatAt)
	if incompat&needsRecovery == 0 && roCompat&orphanPresent == 0 {
		return false
	}
	binary.LittleEndian.PutUint32(s[incompatAt:], incompat&^needsRecovery)
	binary.LittleEndian.PutUint32(s[roCompatAt:], roCompat&^orphanPresent)
	binary.LittleEndian.PutUint32(s[orphanListAt:], 0)
	binary.LittleEndian.PutUint16(s[stateAt:], s.uint16(stateAt)&^stateClean) // forces a full check
	if roCompat&metadataCsum != 0 {
		binary.LittleEndian.PutUint32(s[checksumAt:], s.checksum())
	}
	return true
}

// A Condition is what the primary superblock says about a file system.
type Condition int

// The conditions of a file system.
const (
	Clean        Condition = iota // at most the journal has to be replayed
	HasErrors                     // the kernel or e2fsck has recorded a problem
	NoSuperblock                  // the primary superblock is missing or damaged
)

// Examine reads the condition of the file system on a partition, which may be mounted.
func Examine(r io.ReaderAt) (Condition, error) {
	var s superblock
	if _, err := r.ReadAt(s[:], primaryAt); err != nil {
		return NoSuperblock, fmt.Errorf("cannot read the superblock: %w", err)
	}
	switch {
	case !s.valid():
		return NoSuperblock, nil
	case s.uint16(stateAt)&(stateClean|stateErrors) != stateClean, s.uint32(errorCountAt) != 0:
		return HasErrors, nil
	}
	return Clean, nil
}

// Backups returns the numbers of the 4096-byte blocks that hold a valid backup superblock, in
// ascending order. It needs no primary superblock, and passes over blocks that cannot be read.
// A file system with another geometry than Make's has none that it finds.
func Backups(r io.ReaderAt) []int64 {
	var owner []byte // copies with another UUID are left over from an earlier file system
	var primary superblock
	if _, err := r.ReadAt(primary[:], primaryAt); err == nil && primary.valid() {
		owner = primary.uuid()
	}
	var found []int64
	for _, group := range backupGroups() {
		var s superblock
		_, err := r.ReadAt(s[:], group*blocksPerGroup*block)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || !s.valid() {
			continue
		}
		if owner == nil {
			owner = s.uuid()
		}
		if bytes.Equal(s.uuid(), owner) {
			found = append(found, group*blocksPerGroup)
		}
	}
	return found
}

// backupGroups lists the block groups in which sparse_super puts a backup, up to 1 PiB.
func backupGroups() []int64 {
	const limit = 1 << 23
	groups := []int64{1}
	for _, base := range []int64{3, 5, 7} {
		for group := base; group < limit; group *= base {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups
}

// FixBackups makes the backup superblocks usable for e2fsck. The kernel writes them when it
// grows a file system, with the flags that mean "mounted", and e2fsck gives up on those. The
// file system may be mounted, but must not be growing. Usable backups are not written to.
func FixBackups(d Disk) error {
	changed := false
	for _, number := range Backups(d) {
		var s superblock
		if _, err := d.ReadAt(s[:], number*block); err != nil {
			return fmt.Errorf("cannot read the backup superblock in block %d: %w", number, err)
		}
		if !s.markUnmounted() {
			continue
		}
		if _, err := d.WriteAt(s[:], number*block); err != nil {
			return fmt.Errorf("cannot write the backup superblock in block %d: %w", number, err)
		}
		changed = true
	}
	if !changed {
		return nil
	}
	if err := d.Sync(); err != nil {
		return fmt.Errorf("cannot write the backup superblocks: %w", err)
	}
	return nil
}
