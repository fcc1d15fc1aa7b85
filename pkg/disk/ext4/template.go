package ext4

import (
	"compress/gzip"
	_ "embed"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
)

const block = 4096

//go:embed template.gz
var template string

// What is free in the file system of the template, in blocks: 64 MiB of journal follow the
// start of the second group. Make leaves free space as it is.
const (
	freeFrom, freeTo = 2093, 32768
	freeRest         = 50177
)

func free(from, to int64) bool {
	return from >= freeRest*block || from >= freeFrom*block && to <= freeTo*block
}

// blocks reads the template: for each block that is not zero its number and its bytes.
type blocks struct {
	r      io.Reader
	number int64 // of the block in next; -1 after the last one
	next   [block]byte
	id     Identity
}

func newBlocks(id Identity) (*blocks, error) {
	z, err := gzip.NewReader(strings.NewReader(template))
	if err != nil {
		return nil, fmt.Errorf("cannot read the template: %w", err)
	}
	b := &blocks{r: z, id: id}
	return b, b.advance()
}

func (b *blocks) advance() error {
	var number [4]byte
	_, err := io.ReadFull(b.r, number[:])
	if err == io.EOF {
		b.number = -1
		return nil
	}
	if err == nil {
		_, err = io.ReadFull(b.r, b.next[:])
	}
	if err != nil {
		return fmt.Errorf("cannot read the template: %w", err)
	}
	b.number = int64(binary.LittleEndian.Uint32(number[:]))
	return nil
}

// fill copies the blocks that belong into out, which begins at byte at.
func (b *blocks) fill(out []byte, at int64) error {
	for b.number >= 0 && b.number*block < at+int64(len(out)) {
		switch b.number {
		case 0:
			personalise(b.next[1024:], b.id)
		case 32768: // the copy in the second group
			personalise(b.next[:], b.id)
		}
		copy(out[b.number*block-at:], b.next[:])
		if err := b.advance(); err != nil {
			return err
		}
	}
	return nil
}

// personalise writes id into a superblock, whose checksum is its last field.
func personalise(superblock []byte, id Identity) {
	const (
		reserved = 0x08
		uuid     = 0x68
		label    = 0x78
		hashSeed = 0xec
		created  = 0x108
		checksum = 0x3fc
	)
	copy(superblock[uuid:], id.UUID[:])
	if id.Label != nil {
		clear(superblock[label:][:16])
		copy(superblock[label:][:16], *id.Label)
	}
	if id.Reserved != nil { // rounded up, because the kernel grows the file system by the whole percentage
		binary.LittleEndian.PutUint32(superblock[reserved:], (Size/block*uint32(*id.Reserved)+99)/100)
	}
	copy(superblock[hashSeed:], id.HashSeed[:])
	binary.LittleEndian.PutUint32(superblock[created:], uint32(id.Created.Unix()))
	sum := ^crc32.Checksum(superblock[:checksum], crc32.MakeTable(crc32.Castagnoli))
	binary.LittleEndian.PutUint32(superblock[checksum:], sum)
}
