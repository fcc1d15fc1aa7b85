// Package blkid tells what a disk, a partition or an image holds by the signatures in
// it: the type, the UUID and the label of a file system, of swap space, or of an
// encrypted, verified or LVM volume; and which partition table is on it. It reads and
// never writes. blkid, lsblk and mount use it, and so does init before there is a root.
package blkid

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/trailer"
)

// Content is what was recognised. The zero value means nothing was.
type Content struct {
	Type    string // as mount and blkid call it: ext4, vfat, swap, crypto_LUKS, ...
	UUID    string // as blkid prints it; a FAT serial number is like 12AB-34CD
	Label   string
	Version string // of the format, where there are several

	BlockSize int // of a file system, in bytes; 0 when it does not say

	Table     string // gpt or dos when there is a partition table
	TableUUID string
}

// ErrAmbiguous says that several file systems were recognised at once: an old one was
// written over without being wiped.
var ErrAmbiguous = errors.New("several signatures")

// A format fills c and returns true when the bytes of r are of its kind.
type format struct {
	probe func(r reader, c *Content) bool
	// container formats hold other data, whose signatures may show through
	container bool
	// tolerant formats leave room for another one at the start of the medium
	tolerant bool
}

func formats() []format {
	return []format{
		{probe: raid, container: true},
		{probe: luks, container: true},
		{probe: verity, container: true},
		{probe: lvm, container: true},
		{probe: swap},
		{probe: ext},
		{probe: erofs},
		{probe: squashfs},
		{probe: xfs},
		{probe: btrfs},
		{probe: fat},
		{probe: iso9660, tolerant: true},
	}
}

// Probe reads the signatures in r, and those at its end if r is an io.Seeker.
// The error is one of reading r, or ErrAmbiguous.
func Probe(r io.ReaderAt) (Content, error) {
	src := reader{r, new(error)}
	var found []Content
	for _, f := range formats() {
		var c Content
		if f.tolerant && len(found) > 0 || !f.probe(src, &c) {
			continue
		}
		found = append(found, c)
		if f.container {
			break
		}
	}
	if *src.err != nil {
		return Content{}, *src.err
	}
	if len(found) > 1 {
		return Content{}, fmt.Errorf("%w: %s and %s", ErrAmbiguous, found[0].Type, found[1].Type)
	}
	var c Content
	if len(found) == 1 {
		c = found[0]
	}
	if c.Type == "" || c.Type == "iso9660" {
		table, err := ReadTable(r)
		if err != nil {
			return Content{}, err
		}
		c.Table, c.TableUUID = table.Type, table.UUID
	}
	if c.Type == "" && c.Table == "" {
		c.Type = foreign(src)
	}
	if c.Type != "" || c.Table != "" || *src.err != nil {
		return c, *src.err
	}
	var err error
	c.Type, err = trailer.Type(r, sizeOf(r))
	return c, err
}

// sizeOf returns the size of a medium, or 0 if it does not tell.
func sizeOf(r io.ReaderAt) int64 {
	seeker, ok := r.(io.Seeker)
	if !ok {
		return 0
	}
	position, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0
	}
	size, _ := seeker.Seek(0, io.SeekEnd) // 0 with an error
	_, _ = seeker.Seek(position, io.SeekStart)
	return size
}

// reader reads small pieces of a medium that may be shorter than a format needs.
type reader struct {
	io.ReaderAt
	err *error // the first that is not the end of the medium
}

// at returns n bytes, which are zero where the medium has ended.
func (r reader) at(offset int64, n int) []byte {
	b := make([]byte, n)
	if offset < 0 {
		return b
	}
	if _, err := r.ReadAt(b, offset); err != nil && !errors.Is(err, io.EOF) && *r.err == nil {
		*r.err = err
	}
	return b
}

func (r reader) has(offset int64, magic string) bool {
	return string(r.at(offset, len(magic))) == magic
}

// uuid prints 16 bytes in their order; all zero is no UUID.
func uuid(b []byte) string {
	if strings.Trim(string(b), "\x00") == "" {
		return ""
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[0:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// text ends at the first zero byte; padding is dropped.
func text(b []byte) string {
	s, _, _ := strings.Cut(string(b), "\x00")
	return strings.TrimRight(s, " \n")
}
