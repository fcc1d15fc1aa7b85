package backend

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/mvcc"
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
	i := slices.IndexFunc(s.last, func(one sum) bool { return one.at == at })
	if i < 0 {
		return sum{}, false
	}
	return s.last[i], true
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

func (b *Backend) hashKV(rev int64, newest func() *mvcc.View) (hash uint32, compacted, at int64, err error) {
	if err := b.Damage(); err != nil {
		return 0, 0, 0, err
	}
	defer b.scanning()()
	err = b.view(func(tx *bbolt.Tx) error {
		keys := tx.Bucket([]byte(Keys))
		last := int64(1)
		if key, _ := keys.Cursor().Last(); len(key) >= 8 {
			last = int64(binary.BigEndian.Uint64(key))
		}
		compacted = -1
		if data := tx.Bucket([]byte(Meta)).Get([]byte(MetaFinishedCompact)); len(data) >= 8 {
			compacted = int64(binary.BigEndian.Uint64(data))
		}
		last = max(last, compacted)
		switch {
		case rev <= 0:
			rev = last
		case rev < compacted:
			return mvcc.ErrCompacted
		case rev > last:
			return mvcc.ErrFutureRev
		}
		hash = crc32.Checksum([]byte(Keys), castagnoli())
		view := newest()
		alive, err := view.Count(nil, nil, rev)
		if err != nil {
			return err
		}
		defer forget(tx)
		mapped := window{tx: tx}
		stored, name := sumBesideKeys(tx), []byte(Keys)
		err = keys.ForEach(func(key, value []byte) error {
			mapped.read(len(value))
			stored += recordHash(name, key, value)
			mod := int64(binary.BigEndian.Uint64(key))
			if mod > rev {
				return nil
			}
			// Of what the compaction could have taken, the sum has what a compaction at rev
			// would leave. That is etcd's rule, and so is the exception.
			if mod <= compacted && alive > 0 {
				if left, err := leaves(view, rev, mod, value); !left {
					return err
				}
			}
			if mod == compacted && len(key) == 18 { // a tombstone
				return nil
			}
			hash = crc32.Update(crc32.Update(hash, castagnoli(), key), castagnoli(), value)
			return nil
		})
		if err != nil {
			return err
		}
		return checkSum(tx, stored)
	})
	return hash, compacted, rev, err
}

// sumBesideKeys returns what all buckets but Keys add to the file's checksum.
func sumBesideKeys(tx *bbolt.Tx) (sum uint64) {
	_ = tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error { // neither function fails
		if Bucket(name) == Keys {
			return nil
		}
		return bucket.ForEach(func(key, value []byte) error {
			sum += recordHash(name, key, value)
			return nil
		})
	})
	return sum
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
