// Package mirror is the format of a mirrored boot disk: two disks with the whole layout, whose
// STATE partitions are the halves of a RAID 1 array. It decides which halves belong together, and
// reports on the running array. init, the updater and nodectl use it; it runs no program.
// See docs/adr/0095-mirrored-boot-disk.md.
package mirror

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

const (
	// Device is the array. Those of storage.raid count down from md127.
	Device = "/dev/md0"
	// Dir exists on a node with a mirror. It has a note for each disk that has a problem.
	Dir = "/run/corebox/mirror"
	// Attribute marks a STATE partition as a half, which is never mounted or formatted by itself.
	Attribute = 1 << 50
	// DataOffset is the space at the start of a half for md's superblock and bitmap.
	DataOffset = 16 << 20
	// MarkSize is the size of the first sector of a partition, which holds a request.
	MarkSize = 512
)

// What `nodectl open-mirror` may tell init.
const (
	Late   = "late"   // nothing is started, because a half is missing
	Reboot = "reboot" // the boot disk has copied an update
)

// A request stands in the second half of the sector with ext4's claim, and ends with the size.
const (
	requestAt   = 256
	requestText = "corebox: to be mirrored\n"
)

// Request GIVES UP what a partition holds, and has the next boot make an array of size bytes on
// it. A request to encrypt it stays, and then applies to the array.
func Request(d ext4.Disk, size int64) error {
	mark := make([]byte, MarkSize)
	if _, err := d.ReadAt(mark, 0); err != nil {
		return err
	}
	if !bytes.HasPrefix(mark, []byte(ext4.ClaimText)) {
		clear(mark)
		copy(mark, ext4.ClaimText)
	}
	copy(mark[requestAt:], binary.LittleEndian.AppendUint64([]byte(requestText), uint64(size)))
	if _, err := d.WriteAt(mark, 0); err != nil {
		return err
	}
	return d.Sync()
}

// Requested returns the size that Request has asked for, and the first sector of the new array.
// The size is 0 without a request.
func Requested(partition io.ReaderAt) (size int64, first []byte) {
	mark := make([]byte, MarkSize)
	if _, err := partition.ReadAt(mark, 0); err != nil {
		return 0, nil // whoever uses the partition reports it
	}
	rest, found := bytes.CutPrefix(mark[requestAt:], []byte(requestText))
	if !found || !bytes.HasPrefix(mark, []byte(ext4.ClaimText)) {
		return 0, nil
	}
	size = int64(binary.LittleEndian.Uint64(rest))
	clear(mark[requestAt:])
	return size, mark
}
