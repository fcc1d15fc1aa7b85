// Package wal keeps the replicated log on disk until the store's own file has caught up
// with it. One Append is one write and one sync, for as many entries as there are.
//
// The log stands in segments of equal size whose blocks were written before, so that a sync
// moves data and no file system metadata; released segments are used again. A torn last
// write is dropped when the log is opened, since nobody was told that it had succeeded.
// Damage is an error, never a shorter log, unless the owner has stored all that it took.
package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// SegmentSize is the size of a segment in bytes; a larger frame gets a larger one. The first
// ones are smaller, since each is written in full before its first frame.
const SegmentSize = 64 << 20

const (
	magic       = "corebox kv log 1"
	segmentHead = 64 // magic, salt, first frame's number, size, crc, zeros
)

// ErrDamaged says that the log holds something that was never written like that. The
// member's data is lost; the cluster's is not.
var ErrDamaged = errors.New("the WAL is corrupt")

// A Log is the open log of one member. One goroutine uses it.
type Log struct {
	fs          FS
	size        int
	segments    []segment
	file        File // of the last segment
	offset      int  // where the next frame goes
	number      uint64
	hard        *raftpb.HardState // the newest; every segment begins with it
	buffer      []byte
	failed      error
	index, boot uint64 // see end
	endFile     *endFile
	damage      error
	isUnsure    bool
	keep        uint64 // see Keep

	// Wrote is told of every write; nil when nobody wants to know.
	Wrote func(size int, took time.Duration)
	// Full is asked when the disk has no space for a write. It returns true, after a while, to have
	// the log try again. If it is nil, the write fails.
	Full func() bool
}

type segment struct {
	name   string
	number uint64 // of its first frame
	salt   uint32
	first  uint64 // index of its first entry; 0 when it has none yet
	size   int
}

// A State is what the log held when it was opened.
type State struct {
	Hard    *raftpb.HardState // nil in a new log
	Entries []*raftpb.Entry   // consecutive
}

// add appends an entry, which replaces the one of the same index and all behind it: a new
// leader may have overruled them. It may even come before the first: then a segment with
// the entries in between has been released.
func (s *State) add(e *raftpb.Entry) error {
	if n := len(s.Entries); n > 0 {
		first, next := s.Entries[0].GetIndex(), s.Entries[n-1].GetIndex()+1
		if e.GetIndex() > next {
			return fmt.Errorf("%w: entry %d comes after entry %d", ErrDamaged, e.GetIndex(), next-1)
		}
		s.Entries = s.Entries[:max(e.GetIndex(), first)-first]
	}
	e.Data = slices.Clone(e.Data) // the segment's bytes are not kept
	s.Entries = append(s.Entries, e)
	return nil
}

// Append makes entries and the hard state, which may be nil, durable. After an error the
// log takes nothing more: what is on the disk is unknown, and only opening it anew can tell.
func (l *Log) Append(state *raftpb.HardState, entries []*raftpb.Entry) error {
	if l.failed != nil {
		return l.failed
	}
	if err := l.append(frame{state: state, entries: entries}); err != nil {
		l.failed = fmt.Errorf("cannot write the WAL: %w", err)
	}
	return l.failed
}

// Reset empties the log, but for the hard state: a snapshot from another member has taken
// the place of the entries. The next one to come is the one behind the snapshot.
func (l *Log) Reset(state *raftpb.HardState) error {
	if l.failed != nil {
		return l.failed
	}
	if state == nil {
		state = l.hard
	}
	if err := l.append(frame{state: state, reset: true}); err != nil {
		l.failed = fmt.Errorf("cannot write the WAL: %w", err)
	}
	return l.failed
}

func (l *Log) append(f frame) error {
	votes := f.state != nil && (f.state.GetTerm() != l.hard.GetTerm() || f.state.GetVote() != l.hard.GetVote())
	if f.state != nil {
		l.hard = f.state
	}
	if l.offset == segmentHead {
		f.state = l.hard
	}
	last := &l.segments[len(l.segments)-1]
	l.buffer = appendFrame(l.buffer[:0], last.salt, l.number, f)
	if l.offset+len(l.buffer) > last.size {
		if err := l.whenSpace(func() error { return l.begin(len(l.buffer) + 3*binary.MaxVarintLen64) }); err != nil {
			return err
		}
		last = &l.segments[len(l.segments)-1]
		f.state = l.hard
		l.buffer = appendFrame(l.buffer[:0], last.salt, l.number, f)
	}
	start := time.Now()
	err := l.whenSpace(func() error { // a copy-on-write file system needs space even here
		_, err := l.file.WriteAt(l.buffer, int64(l.offset))
		return err
	})
	if err != nil {
		return err
	}
	if err := l.file.Sync(); err != nil {
		return err
	}
	if l.Wrote != nil {
		l.Wrote(len(l.buffer), time.Since(start))
	}
	if f.reset {
		last.first, l.index = 0, f.state.GetCommit()
	}
	if n := len(f.entries); n > 0 {
		l.index = f.entries[n-1].GetIndex()
	}
	if last.first == 0 && len(f.entries) > 0 {
		last.first = f.entries[0].GetIndex()
	}
	if half := last.size / 2; l.offset < half && l.offset+len(l.buffer) >= half {
		l.fs.Prepare(l.nextSize())
	}
	l.offset += len(l.buffer)
	l.number++
	l.endFile.set(l.end())
	if votes { // which is rare, and must not be forgotten even after a power cut
		l.endFile.sync()
	}
	if cap(l.buffer) > 4<<20 {
		l.buffer = nil
	}
	return nil
}

func (l *Log) whenSpace(write func() error) error {
	for {
		err := write()
		if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) || l.Full == nil || !l.Full() {
			return err
		}
	}
}

func (l *Log) end() end {
	last := &l.segments[len(l.segments)-1]
	return end{Segment: last.number, Next: l.number, Index: l.index, Boot: l.boot, Salt: last.salt}
}

func segmentName(number uint64) string { return fmt.Sprintf("log-%020d", number) }

// begin makes a new last segment with room for a frame of the given size.
func (l *Log) begin(frame int) error {
	size := max(l.nextSize(), segmentHead+frame)
	s := segment{name: segmentName(l.number), number: l.number, salt: rand.Uint32(), size: size}
	file, err := l.fs.Create(s.name, size, appendHead(nil, s.salt, l.number, size))
	if err != nil {
		return fmt.Errorf("cannot create a WAL segment: %w", err)
	}
	if l.file != nil {
		l.file.Close()
		if l.segments[len(l.segments)-1].name == s.name { // it had no frame
			l.segments = l.segments[:len(l.segments)-1]
		}
	}
	l.segments, l.file, l.offset = append(l.segments, s), file, segmentHead
	return nil
}

// nextSize returns the size of the next segment if no frame needs a larger one.
func (l *Log) nextSize() int {
	if len(l.segments) == 0 {
		return l.size / 64
	}
	size := min(4*l.segments[len(l.segments)-1].size, l.size)
	if dir, ok := l.fs.(*Dir); ok && !dir.affords(size) {
		return l.size / 64
	}
	return size
}

// Keep has Release keep the entries from index on, although they are stored. 0 keeps none.
func (l *Log) Keep(index uint64) { l.keep = index }

// Release gives up the entries up to index, which the store's own file holds by now.
func (l *Log) Release(index uint64) error {
	if l.keep > 0 {
		index = min(index, l.keep-1)
	}
	for len(l.segments) > 1 {
		next := l.segments[1]
		if next.first == 0 || next.first > index+1 {
			return nil
		}
		if err := l.fs.Recycle(l.segments[0].name); err != nil {
			return fmt.Errorf("cannot release a WAL segment: %w", err)
		}
		l.segments = l.segments[1:]
	}
	return nil
}

// Close closes the files. Everything that Append took is on the disk already.
func (l *Log) Close() error {
	last, file := l.end(), l.endFile
	last.Boot, l.endFile = closed, nil
	file.set(last)
	return errors.Join(file.close(), l.file.Close(), l.fs.Close())
}

func appendHead(b []byte, salt uint32, number uint64, size int) []byte {
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint32(b, salt)
	b = binary.LittleEndian.AppendUint64(b, number)
	b = binary.LittleEndian.AppendUint64(b, uint64(size))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli()))
	return append(b, make([]byte, segmentHead-len(b))...)
}

func readHead(b []byte) (salt uint32, number uint64, size int, ok bool) {
	if len(b) < segmentHead {
		return 0, 0, 0, false
	}
	rest := b[len(magic):]
	salt, number, size = binary.LittleEndian.Uint32(rest), binary.LittleEndian.Uint64(rest[4:]), int(binary.LittleEndian.Uint64(rest[12:]))
	return salt, number, size, string(b[:segmentHead]) == string(appendHead(nil, salt, number, size))
}
