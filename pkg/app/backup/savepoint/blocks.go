package savepoint

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// This file compares content block by block, and keeps blocks on the node.

const blockSize = 64 << 10

type (
	key [16]byte
	// A sum is the GMAC of a block. That is several times faster than SHA-256, and whoever lacks the key cannot make two
	// blocks with the same sum. No sum leaves the node, so one nonce serves for all.
	sum [16]byte
)

func newKey() (k key) {
	_, _ = rand.Read(k[:]) // it never fails
	return k
}

// A summer is for one goroutine.
type summer struct {
	mac    cipher.AEAD
	buffer []byte
	zeros  map[int]sum // by their number
}

func newSummer(k key) (*summer, error) {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		return nil, err
	}
	mac, err := cipher.NewGCM(block)
	return &summer{mac, make([]byte, blockSize), map[int]sum{}}, err
}

func (s *summer) sum(block []byte) (result sum) {
	var nonce [12]byte
	s.mac.Seal(result[:0], nonce[:], nil, block)
	return result
}

// hole is what each block in a hole has. Nothing writes to it.
var hole [blockSize]byte

func (s *summer) sumOfZeros(size int) sum {
	if _, isKnown := s.zeros[size]; !isKnown {
		s.zeros[size] = s.sum(hole[:size])
	}
	return s.zeros[size]
}

// readBlock reads no hole. The block is valid until the next call.
func (s *summer) readBlock(from *treecopy.Holes, offset, size int64) (block []byte, its sum, err error) {
	if size == blockSize && from.Has(offset, size) { // a small file is not worth the question
		return hole[:], s.sumOfZeros(blockSize), nil
	}
	block = s.buffer[:size]
	if _, err := from.File.ReadAt(block, offset); err != nil {
		return nil, its, err
	}
	return block, s.sum(block), nil
}

// A visitor sees a block with its number and its sum.
type visitor func(number int, block []byte, its sum) error

// sumsOf reads a file of a listing. visit may be nil. After an error, it returns the sums that it has got.
func (s *summer) sumsOf(ctx context.Context, l listing, name string, visit visitor) (sums []sum, err error) {
	err = l.read(name, func(content *os.File, size int64) (err error) {
		sums, err = s.sumsIn(ctx, content, size, visit)
		return err
	})
	return sums, err
}

// sumsIn returns fewer sums for a file that has become shorter.
func (s *summer) sumsIn(ctx context.Context, content *os.File, size int64, visit visitor) (sums []sum, err error) {
	from := &treecopy.Holes{File: content}
	for offset := int64(0); offset < size && ctx.Err() == nil; offset += blockSize {
		block, its, err := s.readBlock(from, offset, min(blockSize, size-offset))
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && visit != nil {
			err = visit(len(sums), block, its)
		}
		if err != nil {
			return sums, err
		}
		sums = append(sums, its)
	}
	return sums, context.Cause(ctx)
}

type extent struct {
	Offset int64
	Size   int
}

// A blockStore only appends, so an interruption harms no block that a stored manifest has.
type blockStore struct {
	file  *os.File
	end   int64
	index map[sum]extent
}

// openBlocks takes the index of a manifest, and adds to it.
func openBlocks(name string, index map[sum]extent) (*blockStore, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	b := &blockStore{file: file, index: index}
	for _, e := range index {
		b.end = max(b.end, e.Offset+int64(e.Size))
	}
	return b, nil
}

func (b *blockStore) has(its sum) bool {
	_, isThere := b.index[its]
	return isThere
}

func (b *blockStore) add(block []byte, its sum) error {
	if b.has(its) {
		return nil
	}
	if _, err := b.file.WriteAt(block, b.end); err != nil {
		return err
	}
	b.index[its] = extent{b.end, len(block)}
	b.end += int64(len(block))
	return nil
}

// close needs no check, because whoever has added blocks has synced them.
func (b *blockStore) close() { _ = b.file.Close() }
