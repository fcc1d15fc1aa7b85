package savepoint

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"io"
	"os"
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
}

func newSummer(k key) (*summer, error) {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		return nil, err
	}
	mac, err := cipher.NewGCM(block)
	return &summer{mac, make([]byte, blockSize)}, err
}

func (s *summer) sum(block []byte) (result sum) {
	var nonce [12]byte
	s.mac.Seal(result[:0], nonce[:], nil, block)
	return result
}

// sumsOf reads a file of a listing. Unless visit is nil, it sees each block with its number and its sum.
func (s *summer) sumsOf(ctx context.Context, l listing, name string, visit func(number int, block []byte, its sum) error) (sums []sum, err error) {
	err = l.read(name, func(content *io.SectionReader) error {
		for ctx.Err() == nil {
			size, err := io.ReadFull(content, s.buffer)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
				return err
			}
			number, its := len(sums), s.sum(s.buffer[:size])
			sums = append(sums, its)
			if visit == nil {
				continue
			}
			if err := visit(number, s.buffer[:size], its); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return nil, err
	}
	return sums, nil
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

func (b *blockStore) add(block []byte, its sum) error {
	if _, isThere := b.index[its]; isThere {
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
