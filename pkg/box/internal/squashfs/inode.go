package squashfs

import (
	"encoding/binary"
	"io"
)

// Kinds of inodes. Those with attributes and other rare things have a number 7 higher.
const (
	folder = iota + 1
	regular
	symlink
	blockDevice
	charDevice
	fifo
	socket
	extended = 7
)

type header struct {
	Kind, Mode, UID, GID uint16 // UID and GID are places in a table
	Modified, Number     uint32
}

// An inode is what an image says of a file.
type inode struct {
	header
	links  uint32
	xattrs uint32 // place in a table, or none

	size   uint64 // of a file; of a folder's list of names
	start  uint64 // of its first block; of a folder's names
	offset uint32 // in that block
	target string
	device uint32

	fragment uint32 // block that holds the end of the file, with others; or none
	blocks   *cursor
}

// inode reads the inode at a reference.
func (i *Image) inode(reference uint64) (*inode, error) {
	c, err := i.at(i.InodeTable, reference)
	if err != nil {
		return nil, err
	}
	n := &inode{links: 1, xattrs: none, fragment: none}
	if err := c.get(&n.header); err != nil {
		return nil, err
	}
	rare := n.Kind > extended
	if rare {
		n.Kind -= extended
	}
	switch n.Kind {
	case folder:
		err = n.folder(c, rare)
	case regular:
		err = n.file(c, rare)
		n.blocks = c
	case symlink:
		var s struct{ Links, Size uint32 }
		if err = c.get(&s); err != nil {
			return nil, err
		}
		if s.Size > metadataSize {
			return nil, wrong("a link has %d bytes", s.Size)
		}
		if n.target, err = c.text(int(s.Size)); err == nil && rare {
			err = c.get(&n.xattrs)
		}
		n.links = s.Links
	case blockDevice, charDevice:
		err = c.numbers(rare, &n.xattrs, &n.links, &n.device)
	case fifo, socket:
		err = c.numbers(rare, &n.xattrs, &n.links)
	default:
		return nil, wrong("unknown inode type %d", n.Kind)
	}
	return n, err
}

// numbers reads some numbers, and one more when rare is set.
func (c *cursor) numbers(rare bool, more *uint32, into ...*uint32) error {
	if rare {
		into = append(into, more)
	}
	for _, number := range into {
		if err := c.get(number); err != nil {
			return err
		}
	}
	return nil
}

func (n *inode) folder(c *cursor, rare bool) error {
	if !rare {
		var d struct {
			Start, Links uint32
			Size, Offset uint16
			Parent       uint32
		}
		err := c.get(&d)
		n.start, n.size, n.offset = uint64(d.Start), uint64(d.Size), uint32(d.Offset)
		return err
	}
	var d struct {
		Links, Size, Start, Parent uint32
		Indexes, Offset            uint16
		Xattrs                     uint32
	}
	err := c.get(&d)
	n.start, n.size, n.offset, n.xattrs = uint64(d.Start), uint64(d.Size), uint32(d.Offset), d.Xattrs
	return err
}

func (n *inode) file(c *cursor, rare bool) error {
	if !rare {
		var f struct{ Start, Fragment, Offset, Size uint32 }
		err := c.get(&f)
		n.start, n.size, n.offset, n.fragment = uint64(f.Start), uint64(f.Size), f.Offset, f.Fragment
		return err
	}
	var f struct {
		Start, Size, Sparse             uint64
		Links, Fragment, Offset, Xattrs uint32
	}
	err := c.get(&f)
	n.start, n.size, n.offset, n.fragment, n.links, n.xattrs = f.Start, f.Size, f.Offset, f.Fragment, f.Links, f.Xattrs
	return err
}

// uncompressed marks the size of a block of data that is not.
const uncompressed = 1 << 24

// content reads a file.
type content struct {
	image    *Image
	inode    *inode
	rest     []byte
	left     uint64 // bytes that are not in rest yet
	position int64  // of the next block
}

func (c *content) Read(p []byte) (int, error) {
	if len(c.rest) == 0 {
		if c.left == 0 {
			return 0, io.EOF
		}
		var err error
		if c.rest, err = c.next(); err != nil {
			return 0, err
		}
		c.left -= uint64(len(c.rest))
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

func (c *content) next() ([]byte, error) {
	want := min(c.left, uint64(c.image.BlockSize))
	if c.inode.fragment != none && want < uint64(c.image.BlockSize) {
		shared, err := c.image.fragment(c.inode.fragment)
		if err != nil {
			return nil, err
		}
		from := uint64(c.inode.offset)
		if from+want > uint64(len(shared)) {
			return nil, wrong("a file extends past the end of its block")
		}
		return shared[from : from+want], nil
	}
	var size uint32
	if err := c.inode.blocks.get(&size); err != nil {
		return nil, err
	}
	if size == 0 { // a hole
		return make([]byte, want), nil
	}
	block, err := c.image.dataAt(c.position, size)
	if err == nil && uint64(len(block)) != want {
		err = wrong("a block has %d bytes, not %d", len(block), want)
	}
	c.position += int64(size &^ uncompressed)
	return block, err
}

func (i *Image) dataAt(position int64, size uint32) ([]byte, error) {
	bytes := size &^ uncompressed
	if bytes > i.BlockSize {
		return nil, wrong("a block takes %d bytes", bytes)
	}
	return i.read(position, int(bytes), size&uncompressed == 0, int(i.BlockSize))
}

func (i *Image) fragment(number uint32) ([]byte, error) {
	if number >= i.Fragments {
		return nil, wrong("it has no fragment %d", number)
	}
	var f struct {
		Start        uint64
		Size, Unused uint32
	}
	if err := i.entry(i.FragmentTable, number, &f); err != nil {
		return nil, err
	}
	if shared, ok := i.data[int64(f.Start)]; ok {
		return shared, nil
	}
	shared, err := i.dataAt(int64(f.Start), f.Size)
	if err != nil {
		return nil, err
	}
	if len(i.data) >= cached {
		clear(i.data)
	}
	i.data[int64(f.Start)] = shared
	return shared, nil
}

// xattrsOf returns the attributes at a place in the table.
func (i *Image) xattrsOf(number uint32) (map[string]string, error) {
	if number == none || i.XattrTable == ^uint64(0) {
		return nil, nil
	}
	var table struct {
		Start      uint64
		IDs, Empty uint32
	}
	size := int64(binary.Size(table))
	if err := binary.Read(io.NewSectionReader(i.from, int64(i.XattrTable), size), binary.LittleEndian, &table); err != nil || number >= table.IDs {
		return nil, wrong("it has no attributes with the number %d", number)
	}
	var list struct {
		Reference   uint64
		Count, Size uint32
	}
	if err := i.entry(i.XattrTable+uint64(size), number, &list); err != nil {
		return nil, err
	}
	const most = 1000
	if list.Count > most {
		return nil, wrong("a file has %d attributes", list.Count)
	}
	c, err := i.at(table.Start, list.Reference)
	if err != nil {
		return nil, err
	}
	xattrs := map[string]string{}
	for range list.Count {
		name, value, err := i.xattr(c, table.Start)
		if err != nil {
			return nil, err
		}
		xattrs[name] = value
	}
	return xattrs, nil
}

func (i *Image) xattr(c *cursor, table uint64) (name, value string, err error) {
	const elsewhere = 0x100 // the value is a reference to one that others have too
	var key struct{ Kind, Size uint16 }
	if err := c.get(&key); err != nil {
		return "", "", err
	}
	prefixes := []string{"user.", "trusted.", "security."}
	if int(key.Kind&0xff) >= len(prefixes) {
		return "", "", wrong("unknown attribute type %d", key.Kind)
	}
	if name, err = c.text(int(key.Size)); err != nil {
		return "", "", err
	}
	var size uint32
	if err := c.get(&size); err != nil {
		return "", "", err
	}
	from := c
	if key.Kind&elsewhere != 0 {
		var reference uint64
		if err := c.get(&reference); err != nil {
			return "", "", err
		}
		if from, err = i.at(table, reference); err != nil {
			return "", "", err
		}
		if err := from.get(&size); err != nil {
			return "", "", err
		}
	}
	const most = 64 << 10 // bytes; the kernel takes no more
	if size > most {
		return "", "", wrong("an attribute has %d bytes", size)
	}
	value, err = from.text(int(size))
	return prefixes[key.Kind&0xff] + name, value, err
}
