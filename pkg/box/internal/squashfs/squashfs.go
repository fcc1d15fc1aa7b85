// Package squashfs reads images of the file system squashfs, version 4.0, which images of
// system containers come in. It needs no kernel: an image comes from somebody else, and a
// kernel trusts what it mounts. Blocks may be compressed with gzip, xz or zstd.
//
// The format: https://dr-emann.github.io/squashfs/
package squashfs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Magic is how an image begins.
const Magic = "hsqs"

// ErrFormat says that an image is damaged, or none.
var ErrFormat = errors.New("not a valid squashfs image")

func wrong(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrFormat, fmt.Sprintf(format, args...))
}

const (
	metadataSize = 8192 // bytes of a block that holds inodes, names and the like
	smallest     = 4 << 10
	largest      = 1 << 20 // of a block of data
	none         = 0xffffffff
)

// superblock is the first structure of an image.
type superblock struct {
	Magic      [4]byte
	Inodes     uint32
	Modified   uint32
	BlockSize  uint32
	Fragments  uint32
	Compressor uint16
	BlockLog   uint16
	Flags      uint16
	IDs        uint16
	Major      uint16
	Minor      uint16
	Root       uint64 // where the inode of "/" is, see Image.at
	Size       uint64

	// Where the tables begin.
	IDTable, XattrTable, InodeTable, DirectoryTable, FragmentTable, ExportTable uint64
}

// An Image is an open one. It is for one goroutine.
type Image struct {
	superblock
	from   io.ReaderAt
	unpack unpacker

	metadata map[int64]block  // by position: many inodes are in one
	data     map[int64][]byte // blocks that the ends of several files share
}

// Open reads the beginning of an image.
func Open(from io.ReaderAt) (*Image, error) {
	i := &Image{from: from, metadata: map[int64]block{}, data: map[int64][]byte{}}
	size := int64(binary.Size(i.superblock))
	if err := binary.Read(io.NewSectionReader(from, 0, size), binary.LittleEndian, &i.superblock); err != nil {
		return nil, wrong("its superblock is truncated")
	}
	switch {
	case string(i.Magic[:]) != Magic:
		return nil, wrong("it begins with %q", i.Magic)
	case i.Major != 4 || i.Minor != 0:
		return nil, fmt.Errorf("cannot read squashfs %d.%d: only 4.0", i.Major, i.Minor)
	case i.BlockSize < smallest || i.BlockSize > largest || i.BlockLog > 20 || 1<<i.BlockLog != i.BlockSize:
		return nil, wrong("it has blocks of %d bytes", i.BlockSize)
	}
	var err error
	i.unpack, err = unpackerFor(i.Compressor)
	return i, err
}

// A block is one of metadata; next is where the one behind it begins.
type block struct {
	content []byte
	next    int64
}

// cached is how many blocks are kept unpacked.
const cached = 16

func (i *Image) metadataAt(position int64) (block, error) {
	if b, ok := i.metadata[position]; ok {
		return b, nil
	}
	var head [2]byte
	if _, err := i.from.ReadAt(head[:], position); err != nil {
		return block{}, wrong("it ends before the block at %d", position)
	}
	size := binary.LittleEndian.Uint16(head[:])
	packed := size&0x8000 == 0
	size &= 0x7fff
	if size == 0 || size > metadataSize {
		return block{}, wrong("the block at %d has %d bytes", position, size)
	}
	content, err := i.read(position+2, int(size), packed, metadataSize)
	if err != nil {
		return block{}, err
	}
	if len(i.metadata) >= cached {
		clear(i.metadata)
	}
	b := block{content, position + 2 + int64(size)}
	i.metadata[position] = b
	return b, nil
}

// read returns the bytes that stand at a position, which are at most limit when unpacked.
func (i *Image) read(position int64, size int, packed bool, limit int) ([]byte, error) {
	raw := make([]byte, size)
	if _, err := i.from.ReadAt(raw, position); err != nil {
		return nil, wrong("it ends before the block at %d", position)
	}
	if !packed {
		return raw, nil
	}
	content, err := i.unpack(raw, limit)
	if err != nil {
		return nil, fmt.Errorf("cannot decompress the block at %d: %w", position, err)
	}
	return content, nil
}

// A cursor reads metadata on over the ends of blocks.
type cursor struct {
	image *Image
	rest  []byte
	next  int64
}

// at returns a cursor for a reference: the position of a block, counted from a table's
// beginning, and in the last 16 bits that in the block.
func (i *Image) at(table, reference uint64) (*cursor, error) {
	b, err := i.metadataAt(int64(table + reference>>16))
	if err != nil {
		return nil, err
	}
	offset := int(reference & 0xffff)
	if offset > len(b.content) {
		return nil, wrong("an offset is past the end of its block")
	}
	return &cursor{i, b.content[offset:], b.next}, nil
}

func (c *cursor) Read(p []byte) (int, error) {
	if len(c.rest) == 0 {
		b, err := c.image.metadataAt(c.next)
		if err != nil {
			return 0, err
		}
		c.rest, c.next = b.content, b.next
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// get reads a structure of numbers.
func (c *cursor) get(into any) error { return binary.Read(c, binary.LittleEndian, into) }

// text reads a name or a value.
func (c *cursor) text(size int) (string, error) {
	text := make([]byte, size)
	_, err := io.ReadFull(c, text)
	return string(text), err
}

// entry reads one entry of a table whose blocks are listed at list, size bytes each.
func (i *Image) entry(list uint64, number uint32, into any) error {
	size := uint32(binary.Size(into))
	each := metadataSize / size
	var position [8]byte
	if _, err := i.from.ReadAt(position[:], int64(list+uint64(number/each)*8)); err != nil {
		return wrong("it ends before entry %d of a table", number)
	}
	c, err := i.at(binary.LittleEndian.Uint64(position[:]), uint64(number%each*size))
	if err != nil {
		return err
	}
	return c.get(into)
}
