package pages

import (
	"io"

	"github.com/corebox-os/corebox/pkg/kv/internal/reread"
)

// Scan visits whatever looks like a record with a key of at most maxKey bytes, in any page of a
// file. It follows no link, so it finds what is below a broken page, and also old copies in free
// pages. The caller has to tell which are right. The value has size bytes and begins at byte at.
func Scan(file io.ReaderAt, fileSize int64, pageSize, maxKey int, visit func(key []byte, at, size int64)) {
	s := scanner{file: file, fileSize: fileSize, key: make([]byte, maxKey), visit: visit}
	chunk := make([]byte, max(readSize, pageSize))
	var data []byte
	for at := int64(2 * pageSize); at < fileSize; at += int64(pageSize) {
		if len(data) == 0 {
			n, _ := reread.At(file, chunk, at) // what follows a page that cannot be read gets its own attempt
			data = chunk[:n]
		}
		page := data[:min(pageSize, len(data))]
		data = data[len(page):]
		if len(page) < headerSize {
			continue
		}
		isInPlace, kind := u64(page) == uint64(at)/uint64(pageSize), u16(page[8:])
		if kind == leafPage || isInPlace && kind != branchPage { // one of the two may be what is damaged
			s.leaf(page, at)
		}
	}
}

type scanner struct {
	file     io.ReaderAt
	fileSize int64
	key      []byte
	visit    func(key []byte, at, size int64)
}

// leaf takes the start of a leaf that begins at byte at. It does not rely on the count of elements:
// they end where the first key begins.
func (s *scanner) leaf(page []byte, at int64) {
	end := uint64(len(page))
	for i := uint64(headerSize); i+elementSize <= end; i += elementSize {
		flags, offset, keySize, valueSize := u32(page[i:]), u32(page[i+4:]), u32(page[i+8:]), u32(page[i+12:])
		key, value := i+offset, i+offset+keySize
		if offset < elementSize || keySize == 0 || at+int64(value+valueSize) > s.fileSize {
			continue
		}
		end = min(end, key)
		switch {
		case flags == bucketFlag && valueSize > bucketSize+headerSize && value+valueSize <= uint64(len(page)):
			s.leaf(page[value+bucketSize:value+valueSize], at+int64(value+bucketSize))
		case keySize > uint64(len(s.key)):
		case value <= uint64(len(page)):
			s.visit(page[key:value], at+int64(value), int64(valueSize))
		default:
			if _, err := reread.At(s.file, s.key[:keySize], at+int64(key)); err == nil {
				s.visit(s.key[:keySize], at+int64(value), int64(valueSize))
			}
		}
	}
}
