package backend

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

// A sum is a checksum of the versions up to a revision, as a compaction has left them.
type sum struct {
	hash          uint32
	compacted, at int64
}

// sums are the last that were asked for.
type sums struct {
	mu   sync.Mutex
	last []sum
}

func (s *sums) keep(one sum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last = append(s.last, one); len(s.last) > 10 {
		s.last = s.last[1:]
	}
}

func (s *sums) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = nil
}

func (s *sums) find(at int64) (sum, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return lists.Find(s.last, func(one sum) bool { return one.at == at })
}

// HashKV returns a checksum of all versions up to revision rev, 0 for the newest, and the
// revisions of the last compaction, -1 when there was none, and of the hash. Members, etcd's
// too, that are at the same compaction have the same sum. newest returns the store in memory.
//
// A compaction takes away what the sum of its own revision was made of. Whoever had asked for
// that before gets the same answer again.
func (b *Backend) HashKV(rev int64, newest func() *mvcc.View) (hash uint32, compacted, at int64, err error) {
	hash, compacted, at, err = b.hashKV(rev, newest)
	if err != nil {
		return hash, compacted, at, err
	}
	if before, ok := b.sums.find(at); ok && at == compacted {
		return before.hash, before.compacted, at, nil
	}
	b.sums.keep(sum{hash, compacted, at})
	return hash, compacted, at, nil
}

// A piece is a version's part of a hash. The file is read in its own order, which after many
// compactions is far from that of the revisions, and the pieces are put together afterwards.
type piece struct {
	mod       int64
	sub       int32
	size, crc uint32 // of the record's key and value
}

func (b *Backend) hashKV(rev int64, newest func() *mvcc.View) (hash uint32, compacted, at int64, err error) {
	s, err := b.Snapshot()
	if err != nil {
		return 0, 0, 0, err
	}
	defer func() { _ = s.Close() }() // it is only read
	switch {
	case rev <= 0:
		rev = s.Revision
	case rev < s.compacted:
		return 0, s.compacted, rev, mvcc.ErrCompacted
	case rev > s.Revision:
		return 0, s.compacted, rev, mvcc.ErrFutureRev
	}
	pieces, err := s.pieces(rev, newest())
	if err != nil {
		return 0, s.compacted, rev, err
	}
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Or(cmp.Compare(a.mod, b.mod), cmp.Compare(a.sub, b.sub)) })
	hash = crc32.Checksum([]byte(Keys), castagnoli())
	zeros := make([]byte, 64<<10)
	for _, p := range pieces {
		// A CRC is linear: that of two texts is that of the second, and the first one's shifted by as many zeros.
		for left := int(p.size); left > 0; left -= len(zeros) {
			hash = ^crc32.Update(^hash, castagnoli(), zeros[:min(left, len(zeros))])
		}
		hash ^= p.crc
	}
	return hash, s.compacted, rev, nil
}

// pieces returns those of the versions that count for the hash of revision rev.
func (s *Snapshot) pieces(rev int64, view *mvcc.View) ([]piece, error) {
	alive, err := view.Count(nil, nil, rev)
	if err != nil {
		return nil, err
	}
	pieces := make([]piece, 0, alive+alive/8) // most stores have little history
	_, err = s.walk(context.Background(), func(bucket, key, value []byte) error {
		if Bucket(bucket) != Keys {
			return nil
		}
		if !isRevision(key) {
			return fmt.Errorf("%w: invalid revision %x", ErrDamaged, key)
		}
		p := placeOf(key)
		isCompactedTombstone := p.mod == s.compacted && len(key) == 18
		if p.mod > rev || isCompactedTombstone {
			return nil
		}
		// Of what the compaction could have taken, the sum has what a compaction at rev
		// would leave. That is etcd's rule, and so is the exception.
		if p.mod <= s.compacted && alive > 0 {
			if left, err := leaves(view, rev, p.mod, value); !left {
				return err
			}
		}
		crc := crc32.Update(crc32.Checksum(key, castagnoli()), castagnoli(), value)
		pieces = append(pieces, piece{p.mod, p.sub, uint32(len(key) + len(value)), crc})
		return nil
	})
	return pieces, err
}

// leaves says whether the encoded version of revision mod is its key's newest at rev.
func leaves(view *mvcc.View, rev, mod int64, value []byte) (bool, error) {
	var r record
	if err := r.decode(value); err != nil {
		return false, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	v, err := view.Get(r.key, rev)
	return v != nil && v.Mod == mod, err
}

// Hash returns a checksum of everything but how far the log has been applied.
func (b *Backend) Hash() (uint32, error) {
	if err := b.Verify(context.Background()); err != nil {
		return 0, err
	}
	hash := uint32(0)
	for _, bucket := range buckets {
		hash = crc32.Update(hash, castagnoli(), []byte(bucket))
		err := b.Each(bucket, func(key, value []byte) error {
			if name := string(key); bucket != Meta || name != MetaIndex && name != MetaTerm && name != metaChecksum {
				hash = crc32.Update(crc32.Update(hash, castagnoli(), key), castagnoli(), value)
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return hash, nil
}
