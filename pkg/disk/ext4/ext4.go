// Package ext4 makes the file system of STATE on a node, where there is no mkfs, and grows
// it while it is mounted. It never touches a partition that holds something:
//
//	empty, err := ext4.Empty(partition, size)   // all zero, or Claim was here
//	err := ext4.Claim(partition)                // from now on it is ours to write over
//	err := ext4.Make(partition, ext4.Identity{UUID: id, HashSeed: seed, Created: now})
//	err := ext4.Grow("/var", size)
//
// Power may go at any moment: the claim is the first thing written and the last one wiped,
// so what Make has left half done is empty to the next Empty. What is made comes from a
// template that Debian's mke2fs wrote; see scripts/ext4template.
package ext4

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"
)

// Size is that of a file system which Make has made, and of the smallest partition for it.
const Size = 256 << 20

// ClaimText is what Claim writes to the start of a partition, into the boot sector that
// ext4 leaves alone. A person can do the same with echo.
const ClaimText = "corebox: STATE is to be made here"

const (
	claimLength = 512
	piece       = 1 << 20
)

// A Disk is a partition or an image of one.
type Disk interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// Empty tells whether nothing would be lost by making a file system on a partition of
// size bytes: Claim was called and Make did not end, or all that it looks at is zero. That
// is the start, where everything known has its signature, and a block in every MiB of
// what Make would write over, to notice data whose start was wiped.
func Empty(r io.ReaderAt, size int64) (bool, error) {
	const start = 4 << 20
	b, zero := make([]byte, piece), make([]byte, piece)
	for at := int64(0); at < min(size, Size); at += piece {
		if at >= start {
			b = b[:block]
		}
		b = b[:min(int64(len(b)), size-at)]
		if n, err := r.ReadAt(b, at); n < len(b) {
			return false, fmt.Errorf("cannot read at byte %d: %w", at, err)
		}
		if at == 0 && bytes.HasPrefix(b, []byte(ClaimText)) {
			return true, nil
		}
		if !bytes.Equal(b, zero[:len(b)]) {
			return false, nil
		}
	}
	return true, nil
}

// Claim gives up whatever the partition holds. An installer calls it on a used disk.
func Claim(d Disk) error { return replaceClaim(d, ClaimText) }

func replaceClaim(d Disk, text string) error {
	b := make([]byte, claimLength)
	copy(b, text)
	if _, err := d.WriteAt(b, 0); err != nil {
		return fmt.Errorf("cannot write to the partition: %w", err)
	}
	if err := d.Sync(); err != nil {
		return fmt.Errorf("cannot write to the partition: %w", err)
	}
	return nil
}

// An Identity is what file systems of the same template differ in.
type Identity struct {
	UUID     [16]byte
	HashSeed [16]byte // random; who can guess it can make directories slow
	Created  time.Time
	Label    *string // at most 16 bytes; STATE if nil
	Reserved *uint8  // percentage of the blocks that only root may use; about 1 if nil
}

// Make makes a file system of Size bytes on a partition that Claim was called for. It
// writes only what differs, so that a blank disk stays sparse.
func Make(d Disk, id Identity) error {
	b := make([]byte, claimLength)
	if _, err := d.ReadAt(b, 0); err != nil {
		return fmt.Errorf("cannot read the partition: %w", err)
	}
	if !bytes.HasPrefix(b, []byte(ClaimText)) {
		return errors.New("cannot create a file system: the partition was not claimed for it")
	}
	blocks, err := newBlocks(id)
	if err != nil {
		return err
	}
	have, want := make([]byte, piece), make([]byte, piece)
	for at := int64(0); at < Size; at += piece {
		if free(at, at+piece) {
			continue
		}
		clear(want)
		if err := blocks.fill(want, at); err != nil {
			return err
		}
		if at == 0 {
			copy(want, ClaimText)
		}
		if n, err := d.ReadAt(have, at); n < len(have) {
			return fmt.Errorf("cannot read the partition at byte %d: %w", at, err)
		}
		if bytes.Equal(have, want) {
			continue
		}
		if _, err := d.WriteAt(want, at); err != nil {
			return fmt.Errorf("cannot write to the partition: %w", err)
		}
	}
	if err := d.Sync(); err != nil {
		return fmt.Errorf("cannot write to the partition: %w", err)
	}
	return replaceClaim(d, "")
}
