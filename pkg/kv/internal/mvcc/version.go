// Package mvcc is the content of the store: keys, every version they had since the last
// compaction, and the order in which they changed. It is pure: no disk, no clock, no
// goroutine. One writer changes it (package apply, which plays the replicated log); any
// number of readers look at a View, which never changes. With a Cache, only some of the
// values are in memory, and its Source has the rest.
package mvcc

import (
	"cmp"
	"slices"
	"sync/atomic"
	"unsafe"
)

// A Version is one state of one key: what a put made, or the tombstone that a delete left.
// It never changes, but for being cut off from compacted predecessors.
type Version struct {
	// There are millions. With slices in place of these fields, each would take 112 bytes, not 80.
	data         *byte                // the key, then the value if that is short
	value        atomic.Pointer[held] // nil if it is short
	keyLen, size uint32               // size is the value's
	sum          uint32               // of a value that is not short
	Sub          int32                // which change of the transaction at revision Mod this is, from 0
	Create       int64                // revision of the put that brought the key into being; 0 in a tombstone
	Mod          int64                // revision that made this version
	Count        int64                // puts since the key came into being, from 1; 0 in a tombstone
	Lease        int64                // 0 for none
	Note         int64                // what package v2store remembers of the change; 0 for none
	prev         atomic.Pointer[Version]
}

// Key returns the key. It must not be changed.
func (v *Version) Key() []byte { return unsafe.Slice(v.data, v.keyLen) }

// Value returns the value. It must not be changed. In a store with a Cache it may have to read the
// disk, and panics if that fails: see Catch.
func (v *Version) Value() []byte {
	h := v.value.Load()
	if h == nil {
		return unsafe.Slice(v.data, v.Size())[v.keyLen:]
	}
	if h.data == nil && h.cache == nil {
		panic(unreadable{errInDoubt})
	}
	if h.data == nil {
		return h.cache.read(v)
	}
	if !h.used.Load() {
		h.used.Store(true)
	}
	return unsafe.Slice(h.data, v.size)
}

// ValueSize returns the length of the value, without reading it.
func (v *Version) ValueSize() int { return int(v.size) }

// Size returns the bytes of the key and the value.
func (v *Version) Size() int { return int(v.keyLen) + int(v.size) }

// Deleted says whether the version is a tombstone.
func (v *Version) Deleted() bool { return v.Count == 0 }

// Prev returns the version before, nil when there was none, it was compacted, or the key
// had been deleted.
func (v *Version) Prev() *Version {
	if p := v.prev.Load(); p != nil && !p.Deleted() {
		return p
	}
	return nil
}

// at returns the newest version that is no younger than rev, tombstones among them.
func (v *Version) at(rev int64) *Version {
	for v != nil && v.Mod > rev {
		v = v.prev.Load()
	}
	return v
}

// NewVersion makes a version that is read back from disk. The key and value are copied.
func NewVersion(key, value []byte, create, mod int64, sub int32, count, lease int64) *Version {
	v := &Version{keyLen: uint32(len(key)), size: uint32(len(value)), Create: create, Mod: mod, Sub: sub, Count: count, Lease: lease}
	if len(value) > maxInline {
		v.value.Store(hold(value))
		v.sum, value = checksum(value), nil
	}
	data := make([]byte, len(key)+len(value))
	copy(data[copy(data, key):], value)
	v.data = unsafe.SliceData(data)
	return v
}

// hold copies a value.
func hold(value []byte) *held { return &held{data: &slices.Clone(value)[0]} }

// SortByRevision puts versions in the order in which they were made, which Load wants.
func SortByRevision(versions []*Version) {
	slices.SortFunc(versions, func(a, b *Version) int {
		return cmp.Or(cmp.Compare(a.Mod, b.Mod), cmp.Compare(a.Sub, b.Sub))
	})
}
