package replica

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A Scratch is a file whose content need not survive a restart.
type Scratch interface {
	io.ReaderAt
	io.WriterAt
	Truncate(size int64) error
}

// storage is the log as raft reads it. Committed entries that have left memory, and that a
// member still has to catch up with, are in an overflow file, directly before those in memory.
type storage struct {
	*raft.MemoryStorage
	file   Scratch // nil: entries that leave memory are gone
	limit  int64   // of size
	size   int64
	blocks []block     // consecutive
	terms  []termStart // from the entry before the first block
}

// A block is the entries from first to last, encoded as one message.
type block struct {
	first, last uint64
	offset      int64
	size        int
	sum         uint32
}

type termStart struct{ index, term uint64 }

// blockBytes lets one message to a follower take one block.
const blockBytes = maxMessage

func (s *storage) FirstIndex() (uint64, error) {
	if len(s.blocks) > 0 {
		return s.blocks[0].first, nil
	}
	return s.MemoryStorage.FirstIndex()
}

func (s *storage) overflowed(index uint64) bool {
	return len(s.blocks) > 0 && index <= s.blocks[len(s.blocks)-1].last
}

func (s *storage) Term(index uint64) (uint64, error) {
	if !s.overflowed(index) {
		return s.MemoryStorage.Term(index)
	}
	if index+1 < s.blocks[0].first {
		return 0, raft.ErrCompacted
	}
	i, found := slices.BinarySearchFunc(s.terms, index, func(t termStart, index uint64) int { return cmp.Compare(t.index, index) })
	if !found {
		i--
	}
	return s.terms[i].term, nil
}

// Entries stops at the end of a block. Raft takes that for the effect of maxSize, and asks again.
func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if !s.overflowed(lo) {
		return s.MemoryStorage.Entries(lo, hi, maxSize)
	}
	if lo < s.blocks[0].first {
		return nil, raft.ErrCompacted
	}
	i, _ := slices.BinarySearchFunc(s.blocks, lo, func(b block, index uint64) int { return cmp.Compare(b.last, index) })
	b := s.blocks[i]
	entries, err := s.read(b)
	if err != nil {
		s.drop()
		return nil, raft.ErrCompacted // raft panics on other errors; now it sends a snapshot
	}
	end := min(hi, b.last+1) - b.first
	return entries[lo-b.first : end : end], nil
}

func (s *storage) read(b block) ([]*raftpb.Entry, error) {
	data := make([]byte, b.size)
	if _, err := s.file.ReadAt(data, b.offset); err != nil {
		return nil, err
	}
	if checksum(data) != b.sum {
		return nil, fmt.Errorf("the overflow file has changed at offset %d", b.offset)
	}
	var m raftpb.Message
	err := proto.Unmarshal(data, &m)
	return m.Entries, err
}

// compact takes the entries up to index out of memory. Those after needed go to the overflow
// file. If they do not fit, the member that needs them gets a snapshot.
func (s *storage) compact(index, needed uint64) error {
	first, _ := s.MemoryStorage.FirstIndex() // memory has no errors
	if needed >= max(index, first-1) || s.file == nil {
		s.drop()
	} else if index >= first && !s.spill(first, index) {
		s.drop()
	}
	if index < first {
		return nil
	}
	return s.Compact(index)
}

func (s *storage) spill(first, last uint64) bool {
	if len(s.blocks) == 0 {
		term, err := s.MemoryStorage.Term(first - 1)
		if err != nil {
			return false
		}
		s.terms = []termStart{{first - 1, term}}
	}
	for first <= last {
		entries, err := s.MemoryStorage.Entries(first, last+1, blockBytes)
		if err != nil || !s.write(entries) {
			return false
		}
		first += uint64(len(entries))
	}
	return true
}

func (s *storage) write(entries []*raftpb.Entry) bool {
	data, err := proto.Marshal(&raftpb.Message{Entries: entries})
	if err != nil || s.size+int64(len(data)) > s.limit {
		return false
	}
	b := block{first: entries[0].GetIndex(), last: entries[len(entries)-1].GetIndex(), offset: s.size, size: len(data), sum: checksum(data)}
	s.size += int64(len(data))
	if _, err := s.file.WriteAt(data, b.offset); err != nil {
		return false
	}
	s.blocks = append(s.blocks, b)
	for _, e := range entries {
		if e.GetTerm() != s.terms[len(s.terms)-1].term {
			s.terms = append(s.terms, termStart{e.GetIndex(), e.GetTerm()})
		}
	}
	return true
}

func (s *storage) drop() {
	if s.size > 0 {
		_ = s.file.Truncate(0) // otherwise its space is reused
	}
	s.size, s.blocks, s.terms = 0, nil, nil
}

func checksum(data []byte) uint32 { return crc32.ChecksumIEEE(data) }
