package mvcc

import (
	"errors"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

var (
	// ErrCompacted says that the revision asked for is older than the last compaction.
	ErrCompacted = errors.New("mvcc: required revision has been compacted")
	// ErrFutureRev says that the revision asked for has not happened yet.
	ErrFutureRev = errors.New("mvcc: required revision is a future revision")
)

// A View is the store as it was after one revision. It never changes; readers keep it as
// long as they like and hold up nobody.
type View struct {
	Rev       int64 // of the last change; 1 in an empty store
	Compacted int64 // versions superseded at or before this revision may be gone
	keys      tree.Tree[*Version]
	changes   []*Version // everything that happened at or after Compacted, in order
	// floor is the store's newest compaction, which may have come after this view was made:
	// it is set BEFORE old versions are cut off, so whoever looked for one and then finds
	// the floor still below has seen the truth.
	floor *floor
}

type floor struct {
	atomic.Int64
	incomplete int64 // a compaction's revision of which some changes were not stored, or 0
}

// Oldest returns the first revision of which Changes has everything.
func (v *View) Oldest() int64 {
	if v.Compacted > 0 && v.Compacted == v.floor.incomplete {
		return v.Compacted + 1
	}
	return v.Compacted
}

// check returns the revision to read at: 0 and below mean the newest.
func (v *View) check(rev int64) (int64, error) {
	switch {
	case rev <= 0:
		return v.Rev, nil
	case rev > v.Rev:
		return 0, ErrFutureRev
	case rev < v.Compacted:
		return 0, ErrCompacted
	}
	return rev, nil
}

// Get returns the version of key at rev, or nil.
func (v *View) Get(key []byte, rev int64) (*Version, error) {
	rev, err := v.check(rev)
	if err != nil {
		return nil, err
	}
	newest, _ := v.keys.Get(key)
	found := newest.at(rev)
	if rev < v.Rev && v.floor.Load() > rev {
		return nil, ErrCompacted
	}
	if found == nil || found.Deleted() {
		return nil, nil
	}
	return found, nil
}

// Range iterates over the keys in [from, to) as they were at rev, in order. A nil to is
// after all keys. It ends early with an error when rev cannot be read: unlike the newest
// revision of the view, an older one may be compacted while the reader is under way.
func (v *View) Range(from, to []byte, rev int64) iter.Seq2[*Version, error] {
	return func(yield func(*Version, error) bool) {
		rev, err := v.check(rev)
		if err != nil {
			yield(nil, err)
			return
		}
		if rev == v.Rev {
			for it := range v.keys.Live(from, to) {
				if !yield(it.Value, nil) {
					return
				}
			}
			return
		}
		for it := range v.keys.All(from, to) {
			found := it.Value.at(rev)
			if v.floor.Load() > rev {
				yield(nil, ErrCompacted)
				return
			}
			if found != nil && !found.Deleted() && !yield(found, nil) {
				return
			}
		}
	}
}

// Count returns how many keys Range yields, in O(log n) for the newest revision.
func (v *View) Count(from, to []byte, rev int64) (int, error) {
	if rev <= 0 || rev == v.Rev {
		return v.keys.Count(from, to), nil
	}
	n := 0
	for _, err := range v.Range(from, to, rev) {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

// Changes returns all that happened from revision rev on, in order: for a watcher. The
// slice must not be changed. It fails with ErrCompacted when a part of it is gone.
func (v *View) Changes(rev int64) ([]*Version, error) {
	if rev < v.Oldest() {
		return nil, ErrCompacted
	}
	i, _ := slices.BinarySearchFunc(v.changes, rev, func(c *Version, rev int64) int {
		if c.Mod < rev {
			return -1
		}
		return 1
	})
	return v.changes[i:len(v.changes):len(v.changes)], nil
}

// Steps returns revisions on the way to a compaction at rev. Whoever compacts at each of them
// first has at most so many changes to forget at a time, but for a revision that has more.
func (v *View) Steps(rev int64, most int) (steps []int64) {
	if rev > v.Rev {
		return nil // there will be no such compaction
	}
	last := v.Compacted
	for at := most; at < len(v.changes) && v.changes[at].Mod < rev; at += most {
		if next := v.changes[at].Mod; next > last {
			steps, last = append(steps, next), next
		}
	}
	return steps
}
