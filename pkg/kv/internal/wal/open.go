package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
)

// Open reads the log in fs, or begins one when there is none. size is the size of new
// segments, SegmentSize outside of tests. It refuses any damage.
func Open(fs FS, size int) (*Log, State, error) {
	r, err := read(fs, Owner{})
	if err == nil {
		err = r.damage
	}
	if err != nil {
		return nil, State{}, err
	}
	return r.resume(size)
}

// An Owner says what it needs of a log.
type Owner struct {
	Stored       uint64 // the last entry that it has elsewhere
	Wanted       uint64 // the entries before this one, which is at most Stored, come without their data
	IsOnlyMember bool   // of its cluster, so it can do without its last votes
}

// OpenAfter is Open that goes around damage which costs the owner nothing. Log.Damage then tells of it.
func OpenAfter(fs FS, size int, owner Owner) (*Log, State, error) {
	r, err := read(fs, owner)
	if err != nil {
		return nil, State{}, err
	}
	if !r.suffices(owner) {
		return nil, State{}, r.loss()
	}
	return r.resume(size)
}

func (r *reading) suffices(owner Owner) bool {
	isAffordable := owner.IsOnlyMember && r.hasStoredAll()
	return !r.gap || isAffordable
}

// Check fails if OpenAfter would, or if there is no log, and changes nothing. It returns the last entry
// that the log has released, which the owner must have elsewhere.
func Check(fs FS, owner Owner) (released uint64, err error) {
	owner.Wanted = math.MaxUint64
	r, err := read(fs, owner)
	switch {
	case err != nil:
		return 0, err
	case len(r.segments) == 0:
		return 0, fmt.Errorf("%w: it has no segments", ErrDamaged)
	case !r.suffices(owner):
		return 0, r.loss()
	case len(r.state.Entries) == 0:
		return r.state.Hard.GetCommit(), nil
	}
	return r.state.Entries[0].GetIndex() - 1, nil
}

// Salvage returns the entries after stored that can be read, in order, and changes nothing. If some
// are missing, or may be, it ALSO fails with ErrDamaged.
func Salvage(fs FS, stored uint64) (entries []*raftpb.Entry, err error) {
	r, err := read(fs, Owner{Stored: stored, Wanted: stored})
	if err != nil {
		return nil, err
	}
	if len(r.segments) == 0 {
		return nil, fmt.Errorf("%w: it has no segments", ErrDamaged)
	}
	for _, e := range slices.Concat(r.beforeGaps, r.state.Entries) {
		for len(entries) > 0 && entries[len(entries)-1].GetIndex() >= e.GetIndex() {
			entries = entries[:len(entries)-1]
		}
		if e.GetIndex() > stored {
			entries = append(entries, e)
		}
	}
	if r.gap && !r.hasStoredAll() {
		return entries, r.loss()
	}
	return entries, nil
}

// A reading is what the segments have held so far.
type reading struct {
	fs             FS
	stored, wanted uint64 // see Owner
	end            end    // as its file has it
	hasEnd         bool
	state          State
	segments       []segment
	number         uint64 // of the next frame
	offset         int    // where it goes in the last segment
	isTorn         bool   // something of it is there

	damage     error // the first
	gap        bool  // frames are missing, and no later one has made them needless
	beforeGaps []*raftpb.Entry
}

func read(fs FS, owner Owner) (*reading, error) {
	r := &reading{fs: fs, stored: owner.Stored, wanted: owner.Wanted, end: readEnd(fs)}
	names, err := fs.List()
	if err != nil {
		return nil, fmt.Errorf("cannot list the WAL: %w", err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "log-") })
	slices.Sort(names)
	for i, name := range names {
		if err := r.segment(name, i == len(names)-1); err != nil {
			return nil, fmt.Errorf("cannot read the WAL in %s: %w", name, err)
		}
	}
	if len(names) > 0 && names[len(names)-1] < segmentName(r.end.Segment) {
		r.lose("the later segment %s is missing", segmentName(r.end.Segment))
	}
	if r.hasEnd && r.number < r.end.Next {
		r.lose("frame %d was synced, but is corrupt or missing", r.number)
	}
	return r, nil
}

func (r *reading) note(format string, args ...any) {
	last := &r.segments[len(r.segments)-1]
	if r.damage == nil {
		r.damage = fmt.Errorf("cannot read the WAL in %s: %w: %s", last.name, ErrDamaged, fmt.Sprintf(format, args...))
	}
}

// lose is note for damage that has taken frames, or may have.
func (r *reading) lose(format string, args ...any) {
	r.note(format, args...)
	r.gap = true
	r.beforeGaps, r.state.Entries = append(r.beforeGaps, r.state.Entries...), nil
}

// knowsEnd reports whether the file "end" has the last thing that the log acknowledged.
func (r *reading) knowsEnd() bool {
	if !r.hasEnd {
		return false
	}
	// Either is the case if the log was written without that file.
	hasLaterSegment := r.segments[len(r.segments)-1].name > segmentName(r.end.Next)
	hasLaterFrames := r.number > r.end.Next+1
	return !hasLaterSegment && !hasLaterFrames && r.end.isExact()
}

func (r *reading) hasStoredAll() bool { return r.knowsEnd() && r.end.Index == r.stored }

func (r *reading) loss() error {
	if r.knowsEnd() && r.end.Index > r.stored {
		return fmt.Errorf("%w; only the log had the entries %d to %d", r.damage, r.stored+1, r.end.Index)
	}
	return r.damage
}

func (r *reading) segment(name string, isLast bool) error {
	file, err := r.fs.Open(name)
	if err != nil {
		return err
	}
	data, unreadable := file.ReadAll()
	if err := file.Close(); err != nil {
		return err
	}
	salt, number, size, ok := readHead(data)
	r.segments = append(r.segments, segment{name: name, number: number, salt: salt, size: len(data)})
	if name == segmentName(r.end.Segment) && r.end.Next > 0 && (!ok || salt == r.end.Salt) {
		r.hasEnd = true
	}
	switch {
	case ok:
	case name == segmentName(r.end.Segment) && r.hasEnd:
		r.note("invalid segment header")
		salt, number = r.end.Salt, r.end.Segment
	default:
		r.lose("invalid segment header")
		return nil
	}
	if number < r.number {
		return fmt.Errorf("%w: invalid segment header", ErrDamaged)
	}
	if r.number != 0 && number > r.number {
		r.lose("the frames %d to %d are missing before it", r.number, number-1)
	}
	r.number = number
	if err := r.frames(data, salt); err != nil {
		return err
	}

	hasSpace := len(data) >= r.offset+headerSize
	r.isTorn = hasSpace && binary.LittleEndian.Uint32(data[r.offset:]) == salt
	isCut := len(data) < size
	mayLackFrames := unreadable != nil || !ok || isCut && (!hasSpace || r.isTorn)
	report := r.note
	if isLast && mayLackFrames && !r.knowsEnd() { // otherwise the next segment or the end tells
		report = r.lose
	}
	switch {
	case unreadable != nil:
		report("%v", unreadable)
	case isCut:
		report("the segment is truncated to %d of %d bytes", len(data), size)
	case !ok:
		report("invalid segment header")
	}
	return nil
}

// frames takes the frames of the last segment into the state.
func (r *reading) frames(data []byte, salt uint32) error {
	s := &r.segments[len(r.segments)-1]
	for r.offset = segmentHead; r.offset < len(data); {
		f, size, err := readFrame(data[r.offset:], salt, r.number)
		if errors.Is(err, errNoFrame) {
			skip, number, found := laterFrame(data[r.offset:], salt, r.number+1)
			if !found {
				return nil
			}
			r.lose("frame %d at byte %d is corrupt, but later frames are valid", r.number, r.offset)
			r.offset, r.number = r.offset+skip, number
			continue
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if f.state != nil {
			r.state.Hard = f.state
			followsStored := len(f.entries) > 0 && f.entries[0].GetIndex() <= r.stored+1
			r.gap = r.gap && !f.reset && !followsStored
		}
		if f.reset {
			r.state.Entries, r.beforeGaps, s.first = nil, nil, 0
		}
		for _, e := range f.entries {
			if s.first == 0 {
				s.first = e.GetIndex()
			}
			if e.GetIndex() < r.wanted {
				e.Data = nil
			}
			if err := r.state.add(e); err != nil {
				return err
			}
		}
		r.offset += size
		r.number++
	}
	return nil
}

// resume makes the log ready for appends. After damage, a new segment has all that is still needed.
func (r *reading) resume(size int) (_ *Log, _ State, err error) {
	l := &Log{fs: r.fs, size: size, segments: r.segments, number: max(r.number, 1), offset: r.offset, hard: r.state.Hard, damage: r.damage}
	defer func() {
		if err != nil && l.file != nil {
			err = errors.Join(err, l.file.Close())
		}
	}()
	if len(l.segments) > 0 {
		if err := l.reopen(r.isTorn); err != nil {
			return nil, State{}, err
		}
	}
	if r.damage != nil { // the damaged segments go with the next Release
		for i := range l.segments {
			l.segments[i].first = max(l.segments[i].first, 1)
		}
		if r.hasEnd {
			l.number = max(l.number, r.end.Next)
		}
	}
	if len(l.segments) == 0 || r.damage != nil {
		if err := l.begin(0); err != nil {
			return nil, State{}, err
		}
	}
	if r.gap {
		r.state.Entries = nil
	}
	if r.damage != nil {
		// The last stored entry shows the owner that the others go on from its state.
		needed := slices.DeleteFunc(slices.Clone(r.state.Entries), func(e *raftpb.Entry) bool { return e.GetIndex() < r.stored })
		if err := l.append(frame{state: cmp.Or(l.hard, &raftpb.HardState{}), reset: true, entries: needed}); err != nil {
			return nil, State{}, fmt.Errorf("cannot write the WAL: %w", err)
		}
	}
	l.index, l.boot = r.stored, bootID()
	if n := len(r.state.Entries); n > 0 {
		l.index = r.state.Entries[n-1].GetIndex()
	}
	l.isUnsure = r.isTorn && r.damage == nil && !r.knowsEnd()
	l.endFile = openEnd(l.fs, l.end())
	return l, r.state, nil
}

func (l *Log) reopen(isTorn bool) (err error) {
	file, err := l.fs.Open(l.segments[len(l.segments)-1].name)
	if err != nil {
		return err
	}
	l.file = file
	if isTorn && l.damage == nil {
		// A torn write is dropped for good: the next one, torn as well, must not be able to
		// make it whole.
		if _, err := file.WriteAt(make([]byte, headerSize), int64(l.offset)); err != nil {
			return err
		}
	}
	// A process that was killed before its sync leaves frames that are only in the page cache.
	return file.Sync()
}

// Damage returns what OpenAfter has gone around, or nil.
func (l *Log) Damage() error { return l.damage }

// DroppedUnsure reports whether the log has dropped a last write as torn, without being able to rule
// out that it was acknowledged and damaged later. That takes a power cut.
func (l *Log) DroppedUnsure() bool { return l.isUnsure }
