package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A frame holds all that one sync makes durable together: entries, and the hard state when
// it changed. On disk it is, little endian:
//
//	0   salt   of the segment: a recycled file holds old frames with another one
//	4   length of the payload
//	8   number of the frame, one more than that of the frame before
//	16  crc    (Castagnoli) of everything else in the frame
//	20  payload: flags, hard state (term, vote, commit) when its flag is set, count of
//	    entries, then per entry type, term, index, length and data; all as uvarints
//
// and zeros up to a multiple of 8. The next frame is written only when this one is synced,
// so a bad frame with a good one behind it is damage, and a bad last one a torn write.
const headerSize = 20

type frame struct {
	state   *raftpb.HardState // nil when it did not change
	reset   bool              // nothing before this frame counts
	entries []*raftpb.Entry
}

const (
	hasState = 1 << iota
	isReset
)

var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

func appendFrame(b []byte, salt uint32, number uint64, f frame) []byte {
	start := len(b)
	b = append(b, make([]byte, headerSize)...)
	var flags byte
	if f.reset {
		flags |= isReset
	}
	if f.state == nil {
		b = append(b, flags)
	} else {
		b = append(b, flags|hasState)
		b = binary.AppendUvarint(b, f.state.GetTerm())
		b = binary.AppendUvarint(b, f.state.GetVote())
		b = binary.AppendUvarint(b, f.state.GetCommit())
	}
	b = binary.AppendUvarint(b, uint64(len(f.entries)))
	for _, e := range f.entries {
		b = binary.AppendUvarint(b, uint64(e.GetType()))
		b = binary.AppendUvarint(b, e.GetTerm())
		b = binary.AppendUvarint(b, e.GetIndex())
		b = binary.AppendUvarint(b, uint64(len(e.Data)))
		b = append(b, e.Data...)
	}
	header, payload := b[start:start+headerSize], b[start+headerSize:]
	binary.LittleEndian.PutUint32(header, salt)
	binary.LittleEndian.PutUint32(header[4:], uint32(len(payload)))
	binary.LittleEndian.PutUint64(header[8:], number)
	binary.LittleEndian.PutUint32(header[16:], checksum(header, payload))
	for len(b)%8 != 0 {
		b = append(b, 0)
	}
	return b
}

func checksum(header, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[:16], castagnoli()), castagnoli(), payload)
}

var errNoFrame = errors.New("no frame")

// readFrame returns the frame at the start of b and the bytes it takes.
func readFrame(b []byte, salt uint32, number uint64) (f frame, size int, err error) {
	if len(b) < headerSize || binary.LittleEndian.Uint32(b) != salt || binary.LittleEndian.Uint64(b[8:]) != number {
		return f, 0, errNoFrame
	}
	length := int(binary.LittleEndian.Uint32(b[4:]))
	if length > len(b)-headerSize {
		return f, 0, errNoFrame
	}
	payload := b[headerSize : headerSize+length]
	if binary.LittleEndian.Uint32(b[16:]) != checksum(b[:headerSize], payload) {
		return f, 0, errNoFrame
	}
	f, err = readPayload(payload)
	if err != nil {
		return f, 0, fmt.Errorf("frame %d has a valid checksum but invalid content: %w", number, err)
	}
	return f, (headerSize + length + 7) &^ 7, nil
}

func readPayload(b []byte) (f frame, err error) {
	number := func() uint64 {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			err = errors.New("a number is truncated")
			b = nil
			return 0
		}
		b = b[size:]
		return n
	}
	flags := number()
	if flags&^(hasState|isReset) != 0 {
		return f, fmt.Errorf("flags %#x are unknown: was it written by a later version?", flags)
	}
	f.reset = flags&isReset != 0
	if flags&hasState != 0 {
		f.state = &raftpb.HardState{Term: proto.Uint64(number()), Vote: proto.Uint64(number()), Commit: proto.Uint64(number())}
	}
	count := number()
	for i := uint64(0); i < count && err == nil; i++ {
		e := &raftpb.Entry{Type: raftpb.EntryType(number()).Enum(), Term: proto.Uint64(number()), Index: proto.Uint64(number())}
		length := number()
		if err == nil && length > uint64(len(b)) {
			err = errors.New("an entry is truncated")
		}
		if err == nil {
			if length > 0 {
				e.Data = b[:length:length]
			}
			b = b[length:]
			f.entries = append(f.entries, e)
		}
	}
	if err == nil && len(b) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(b))
	}
	return f, err
}

// laterFrame finds the first frame in b with a number of at least min.
func laterFrame(b []byte, salt uint32, min uint64) (offset int, number uint64, found bool) {
	for ; offset+headerSize <= len(b); offset += 8 {
		if binary.LittleEndian.Uint32(b[offset:]) != salt {
			continue
		}
		if number := binary.LittleEndian.Uint64(b[offset+8:]); number >= min {
			if _, _, err := readFrame(b[offset:], salt, number); err == nil {
				return offset, number, true
			}
		}
	}
	return 0, 0, false
}
