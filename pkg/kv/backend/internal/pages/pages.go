// Package pages reads a bbolt file (format version 2) that may be damaged, or larger than memory.
// bbolt trusts its pages: a wrong offset makes it crash and a wrong link makes it loop, in Tx.Check
// too. It also follows the keys, which after many compactions jump all over the file. This reader
// checks every bound, maps nothing into memory, and reads in the order of the file. Package backend
// calls it before bbolt follows any link. It is not for lookups, and changes no record.
package pages

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/reread"
)

// Sizes in bytes, and the kinds of page. Numbers in the file have the host's byte order.
const (
	headerSize  = 16 // id (8), kind (2), count of elements (2), overflow pages (4)
	elementSize = 16 // branch: offset, key size, child (8); leaf: flags, offset, key size, value size
	bucketSize  = 16 // root page (8), sequence (8); an inline leaf follows if the root is 0

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10

	bucketFlag = 1 // of a leaf element

	readSize = 512 << 10 // how much is read at once, if the pages in it are wanted
)

func u16(b []byte) uint64 { return uint64(binary.NativeEndian.Uint16(b)) }
func u32(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }
func u64(b []byte) uint64 { return binary.NativeEndian.Uint64(b) }

// A Reader walks the pages of one transaction, once.
type Reader struct {
	// Skip, if set, makes Walk go on after a broken page. It is told which keys of which bucket
	// that could have held: [from, to), where empty is unbounded. The bucket is nil for the root.
	Skip func(bucket, from, to []byte)

	file     io.ReaderAt
	pageSize uint64
	used     []bool // by page id
	buffer   []byte // whole pages
	first    uint64 // the id of the first of them
}

// NewReader returns a reader of the first size bytes of a file.
func NewReader(file io.ReaderAt, size int64, pageSize int) *Reader {
	return &Reader{file: file, pageSize: uint64(pageSize), used: make([]bool, size/int64(pageSize))}
}

// A brokenPage is an error of the file, and not one of Walk's caller.
type brokenPage struct{ error }

func (b brokenPage) Unwrap() error { return b.error }

func broken(format string, args ...any) error { return brokenPage{fmt.Errorf(format, args...)} }

// IsBroken reports whether an error of this package is about the file.
func IsBroken(err error) bool {
	_, is := err.(brokenPage)
	return is
}

// A level is the pages at one depth of a bucket's tree.
type level struct {
	links []link
	keys  []byte // each after its length; there may be a million, so they share one array
}

// A link is a page, and where in level.keys its first key is. The key after that one is its limit.
type link struct {
	id uint64
	at int
}

func (l *level) addKey(key []byte) {
	l.keys = append(binary.AppendUvarint(l.keys, uint64(len(key))), key...)
}

// sample is after how many pages of a level the size of the next one is estimated.
const sample = 16

// reserve makes space for the links of the pages that are left, going by those that are done, and for
// at most so many. Growing step by step would leave several times as much garbage.
func (l *level) reserve(left, done, most int) {
	if len(l.links) == 0 {
		return
	}
	links := min(len(l.links)*left/done*9/8, most)
	l.keys = slices.Grow(l.keys, links*min(len(l.keys)/len(l.links)+1, 32))
	l.links = slices.Grow(l.links, links)
}

func (l *level) bounds(at int) (first, limit []byte) {
	size, n := binary.Uvarint(l.keys[at:])
	first, rest := l.keys[at+n:][:size], l.keys[at+n+int(size):]
	size, n = binary.Uvarint(rest)
	return first, rest[n:][:size]
}

// A tree is the walk through one bucket.
type tree struct {
	name  []byte
	flags uint64 // that all its records have
	next  level
	visit func(key, value []byte) error
}

// Walk visits all records of all buckets below the root page. Those of one bucket come in the order
// of the file. The slices are valid only during the call. Buckets must not be nested.
func (r *Reader) Walk(root uint64, visit func(bucket, key, value []byte) error) error {
	var names, headers [][]byte
	err := r.descend(root, &tree{flags: bucketFlag, visit: func(name, header []byte) error {
		names, headers = append(names, bytes.Clone(name)), append(headers, bytes.Clone(header))
		return nil
	}})
	if err != nil {
		return err
	}
	for i, name := range names {
		records := &tree{name: name, visit: func(key, value []byte) error { return visit(name, key, value) }}
		if err := r.unlessSkipped(r.bucket(headers[i], records), name, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) bucket(header []byte, t *tree) error {
	switch {
	case len(header) == bucketSize:
		return r.descend(u64(header), t)
	case len(header) >= bucketSize+headerSize && u64(header) == 0 && u64(header[bucketSize:]) == 0 && u16(header[bucketSize+8:]) == leafPage:
		return t.elements(header[bucketSize:], nil, nil)
	}
	return broken("bucket %q has a bad header", t.name)
}

func (r *Reader) unlessSkipped(err error, bucket, from, to []byte) error {
	if r.Skip == nil || !IsBroken(err) {
		return err
	}
	r.Skip(bucket, from, to)
	return nil
}

// descend goes through a tree level by level, and so through the file once for each.
func (r *Reader) descend(root uint64, t *tree) error {
	t.next = level{links: []link{{id: root}}, keys: []byte{0, 0}}
	for len(t.next.links) > 0 {
		current := t.next
		t.next = level{}
		slices.SortFunc(current.links, func(a, b link) int { return cmp.Compare(a.id, b.id) })
		for i, l := range current.links {
			first, limit := current.bounds(l.at)
			page, err := r.read(l.id, current.links[i:])
			if err == nil {
				err = t.elements(page, first, limit)
			}
			if err := r.unlessSkipped(err, t.name, first, limit); err != nil {
				return err
			}
			if done := i + 1; done == sample {
				t.next.reserve(len(current.links)-done, done, len(r.used))
			}
		}
	}
	return nil
}

// elements takes a page whose keys must begin with first and stay below limit, unless those are empty.
func (t *tree) elements(page, first, limit []byte) error {
	id, kind, count := u64(page), u16(page[8:]), u16(page[10:])
	isBranch := kind == branchPage && count > 0
	if kind != leafPage && !isBranch || headerSize+count*elementSize > uint64(len(page)) {
		return broken("page %d has a bad header", id)
	}
	if isBranch {
		defer t.next.addKey(limit)
	}
	var last []byte
	for i := range count {
		element := page[headerSize+i*elementSize:]
		offset, keySize, valueSize := u32(element), u32(element[4:]), uint64(0)
		if !isBranch {
			offset, keySize, valueSize = u32(element[4:]), u32(element[8:]), u32(element[12:])
		}
		if offset+keySize+valueSize > uint64(len(element)) || !isBranch && u32(element) != t.flags {
			return broken("page %d has a bad element", id)
		}
		key := element[offset:][:keySize]
		wrongStart := i == 0 && len(first) > 0 && !bytes.Equal(key, first)
		beyondLimit := len(limit) > 0 && bytes.Compare(key, limit) >= 0
		if bytes.Compare(key, last) <= 0 || wrongStart || beyondLimit {
			return broken("page %d has a key out of order", id)
		}
		last = key
		if isBranch {
			t.next.links = append(t.next.links, link{u64(element[8:]), len(t.next.keys)})
			t.next.addKey(key)
		} else if err := t.visit(key, element[offset+keySize:][:valueSize]); err != nil {
			return err
		}
	}
	return nil
}

// read returns a page with its overflow, until the next read. It fetches the nearby ones of the
// sorted links along with it.
func (r *Reader) read(id uint64, coming []link) ([]byte, error) {
	if err := r.claim(id, 1); err != nil {
		return nil, err
	}
	page, err := r.fetch(id, 1, coming)
	if err != nil {
		return nil, err
	}
	if u64(page) != id {
		return nil, broken("page %d has the id %d", id, u64(page))
	}
	overflow := u32(page[12:])
	if err := r.claim(id+1, overflow); err != nil {
		return nil, err
	}
	return r.fetch(id, 1+overflow, coming)
}

func (r *Reader) fetch(id, count uint64, coming []link) ([]byte, error) {
	if id >= r.first && (id+count-r.first)*r.pageSize <= uint64(len(r.buffer)) {
		return r.buffer[(id-r.first)*r.pageSize:][:count*r.pageSize], nil
	}
	ahead := count
	for _, l := range coming {
		if l.id-id >= readSize/r.pageSize {
			break
		}
		ahead = max(ahead, l.id-id+1)
	}
	size := int(ahead * r.pageSize)
	r.first, r.buffer = id, slices.Grow(r.buffer[:0], size)[:size]
	n, err := reread.At(r.file, r.buffer, int64(id*r.pageSize))
	r.buffer = r.buffer[:n]
	switch {
	case uint64(n) >= count*r.pageSize:
		return r.buffer[:count*r.pageSize], nil
	case ahead > count: // another page may be what the disk cannot read
		return r.fetch(id, count, nil)
	}
	return nil, broken("cannot read page %d: %w", id, err)
}

func (r *Reader) claim(first, count uint64) error {
	total := uint64(len(r.used))
	if first < 2 || first > total || count > total-first || slices.Contains(r.used[first:first+count], true) {
		return broken("page %d is out of range or used twice", first)
	}
	for i := range count {
		r.used[first+i] = true
	}
	return nil
}
