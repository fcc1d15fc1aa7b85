package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"unsafe"
)

// ErrLost says that a value cannot be read, and that no other member has it.
var ErrLost = errors.New("the value is lost")

// ErrOutOfReach says that a value cannot be read until an operator brings back a member that may have it.
var ErrOutOfReach = errors.New("the value is out of reach")

var errInDoubt = fmt.Errorf("%w: a write of this key depended on a value that is corrupt", ErrLost)

// Checksum is what a version remembers of a value that is not in memory.
func Checksum(value []byte) uint32 { return checksum(value) }

// Matches reports whether a value is the version's, without reading that.
func (v *Version) Matches(value []byte) bool {
	if v.value.Load() == nil {
		return bytes.Equal(v.Value(), value)
	}
	return len(value) == int(v.size) && checksum(value) == v.sum
}

// InMemory is Value, unless that would have to read the source.
func (v *Version) InMemory() (value []byte, ok bool) {
	h := v.value.Load()
	if h == nil {
		return v.Value(), true
	}
	if h.data == nil {
		return nil, false
	}
	return unsafe.Slice(h.data, v.size), true
}

// Retired reports whether the value left memory before the version was given to Cache.Retire.
func (v *Version) Retired() bool {
	h := v.value.Load()
	return h != nil && h.cache != nil && h == &h.cache.gone
}

// SetAbsent gives a new version without a value one that only the source has.
func (c *Cache) SetAbsent(v *Version, size, sum uint32) {
	if size > 0 {
		v.size, v.sum = size, sum
		v.value.Store(&c.absent)
	}
}

// PutLost is Put with a value that nobody knows. Reading it fails with ErrLost.
func (t *Txn) PutLost(key []byte) {
	t.Put(key, nil, 0)
	v := t.changes[len(t.changes)-1]
	v.size = 1
	v.value.Store(&held{retired: true})
}
