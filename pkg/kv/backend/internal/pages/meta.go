package pages

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"math"
	"os"

	"github.com/corebox-os/corebox/pkg/kv/internal/reread"
)

// Where the fields of a meta page are, after its header.
const (
	pageSizeAt = 8
	rootAt     = 16
	freelistAt = 32
	pagesAt    = 40
	txAt       = 48
	checksumAt = 56 // FNV-1a of all before
	metaSize   = 64

	noFreelist = math.MaxUint64
)

// A Meta is one of the first two pages of a file. Each describes a transaction.
type Meta struct {
	data [metaSize]byte
	at   int64
}

// Root returns the page that has the buckets.
func (m *Meta) Root() uint64 { return u64(m.data[rootAt:]) }

// PageSize is in bytes.
func (m *Meta) PageSize() int { return int(u32(m.data[pageSizeAt:])) }

// Size returns the bytes of the file that the transaction uses.
func (m *Meta) Size() int64 { return int64(u64(m.data[pagesAt:])) * int64(m.PageSize()) }

// Tx returns the ID of the transaction.
func (m *Meta) Tx() uint64 { return u64(m.data[txAt:]) }

func (m *Meta) checksum() uint64 {
	sum := fnv.New64a()
	_, _ = sum.Write(m.data[:checksumAt]) // a hash never fails
	return sum.Sum64()
}

func (m *Meta) read(file io.ReaderAt, page int) (valid bool, err error) {
	m.at = int64(page) + headerSize
	if _, err := reread.At(file, m.data[:], m.at); err != nil {
		return false, broken("cannot read the meta page at byte %d: %w", page, err)
	}
	return u64(m.data[checksumAt:]) == m.checksum(), nil
}

// ReadMeta returns the newer of the meta pages that are valid, or nil. The error is nil only if
// there is one and both could be read, which bbolt needs. pageSize counts if the first is invalid.
func ReadMeta(file io.ReaderAt, pageSize int) (*Meta, error) {
	var first, second Meta
	firstValid, firstErr := first.read(file, 0)
	if firstValid {
		pageSize = first.PageSize()
	}
	secondValid, secondErr := second.read(file, pageSize)
	err := errors.Join(firstErr, secondErr)
	switch {
	case secondValid && (!firstValid || second.Tx() > first.Tx()):
		return &second, err
	case firstValid:
		return &first, err
	}
	return nil, errors.Join(err, broken("both meta pages are invalid"))
}

// HasFreelist reports whether the transaction has written which pages are free.
func (m *Meta) HasFreelist() bool { return u64(m.data[freelistAt:]) != noFreelist }

// CheckFreelist checks, AFTER Walk, that the transaction lists no used page as free.
func (r *Reader) CheckFreelist(m *Meta) error {
	if !m.HasFreelist() {
		return nil
	}
	id := u64(m.data[freelistAt:])
	page, err := r.read(id, nil)
	if err != nil {
		return err
	}
	count, ids := u16(page[10:]), page[headerSize:]
	if count == math.MaxUint16 {
		count, ids = u64(ids), ids[8:]
	}
	if u16(page[8:]) != freelistPage || count > uint64(len(ids)/8) {
		return broken("the freelist in page %d has a bad header", id)
	}
	for i := range count {
		if err := r.claim(u64(ids[8*i:]), 1); err != nil {
			return err
		}
	}
	return nil
}

// AddFreelist gives a transaction without a freelist the one that Walk has found, as bbolt would
// have written it. The list is synced behind the last page BEFORE the meta page names it, so a
// failure leaves the transaction as it was. Nobody else may have the file open.
func (r *Reader) AddFreelist(file *os.File, m *Meta) error {
	order := binary.NativeEndian
	page := make([]byte, headerSize+8) // the count stands first, as in a long list
	for id := 2; id < len(r.used); id++ {
		if !r.used[id] {
			page = order.AppendUint64(page, uint64(id))
		}
	}
	id, count := uint64(len(r.used)), uint64(len(page))/r.pageSize+1
	order.PutUint64(page, id)
	order.PutUint16(page[8:], freelistPage)
	order.PutUint16(page[10:], math.MaxUint16)
	order.PutUint32(page[12:], uint32(count-1))
	order.PutUint64(page[headerSize:], uint64(len(page)-headerSize-8)/8)
	page = append(page, make([]byte, int(count*r.pageSize)-len(page))...)
	if _, err := file.WriteAt(page, int64(id*r.pageSize)); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	order.PutUint64(m.data[freelistAt:], id)
	order.PutUint64(m.data[pagesAt:], id+count)
	order.PutUint64(m.data[checksumAt:], m.checksum())
	if _, err := file.WriteAt(m.data[:], m.at); err != nil {
		return err
	}
	return file.Sync()
}
