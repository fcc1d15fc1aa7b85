package etcdwal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

// The kinds of record that matter here. Others (metadata, state, snapshot) only count for
// the checksum.
const (
	entryRecord = 2
	sumRecord   = 4
)

// A record stands in the file behind 8 bytes, little endian: its length in the lower 56
// bits, and, if the highest bit is set, the number of zeros behind it in the 3 lowest of the
// others. It is the protocol buffer walpb.Record: type, crc, data.
type record struct {
	kind uint64
	crc  uint32
	data []byte
}

// decode returns the record at offset and where the next one begins; no record at the end,
// where only zeros follow.
func decode(file []byte, offset int) (*record, int, error) {
	rest := file[offset:]
	if len(rest) < 8 {
		return nil, offset, nil
	}
	header := binary.LittleEndian.Uint64(rest)
	if header == 0 {
		return nil, offset, nil
	}
	length, padding := header&(1<<56-1), uint64(0)
	if header>>63 == 1 {
		padding = header >> 56 & 7
	}
	if length+padding > uint64(len(rest)-8) {
		return nil, 0, fmt.Errorf("%w: a record extends past the end of the file", ErrDamaged)
	}
	rec, err := parse(rest[8 : 8+length])
	return rec, offset + 8 + int(length+padding), err
}

func parse(b []byte) (*record, error) {
	rec := &record{}
	for len(b) > 0 {
		field, wire, n := protowire.ConsumeTag(b)
		if n < 0 {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, protowire.ParseError(n))
		}
		b = b[n:]
		switch {
		case field == 1 && wire == protowire.VarintType:
			rec.kind, n = protowire.ConsumeVarint(b)
		case field == 2 && wire == protowire.VarintType:
			var crc uint64
			crc, n = protowire.ConsumeVarint(b)
			rec.crc = uint32(crc)
		case field == 3 && wire == protowire.BytesType:
			rec.data, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(field, wire, b)
		}
		if n < 0 {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, protowire.ParseError(n))
		}
		b = b[n:]
	}
	return rec, nil
}

var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

func checksum(before uint32, data []byte) uint32 { return crc32.Update(before, castagnoli(), data) }

// torn says whether the bad record at offset is a last write that power cut short: a disk
// writes whole sectors, and etcd fills files with zeros beforehand, so that a sector of the
// record is still empty, or the file ends within it.
func torn(file []byte, offset int) bool {
	const sector = 512
	length := binary.LittleEndian.Uint64(file[offset:]) & (1<<56 - 1)
	start := offset + 8
	if length > uint64(len(file)-start) {
		return true
	}
	end := start + int(length)
	for start < end {
		next := min(end, (start/sector+1)*sector)
		if isZero(file[start:next]) {
			return true
		}
		start = next
	}
	return false
}

func isZero(b []byte) bool {
	return bytes.Count(b, []byte{0}) == len(b)
}
