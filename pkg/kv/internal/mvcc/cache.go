package mvcc

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"
)

// A Source has the values of the versions that were Stored.
type Source interface {
	// ReadValue returns a copy of a version's value. It fails with ErrCompacted if that is gone.
	ReadValue(*Version) ([]byte, error)
}

// A Cache decides which values of a store are in memory. The others are read from its Source when
// they are wanted. Its methods may be called from any goroutine.
type Cache struct {
	absent held // stands in for every value that is not in memory
	gone   held // and for those of them that are retired
	source Source
	misses atomic.Uint64

	mu sync.Mutex
	// A read of the source costs about the same for any size. So small values have a budget of
	// their own, which can be larger.
	small, large queue
	dead         int64 // bytes of the retired versions that the queues may still hold, without their values
}

// A held is where the value of a version is, unless that is short enough to be behind the key.
type held struct {
	data    *byte       // nil in Cache.absent
	cache   *Cache      // nil in all others
	used    atomic.Bool // since the cache last looked
	retired bool        // see Retire; protected by the cache
}

const (
	maxInline = 128 // bytes of a value that always stays in memory
	maxSmall  = 512
	heldCost  = 32 // bytes of memory beside the value
)

// A queue has the versions whose values are both in memory and in the source, the oldest first.
type queue struct {
	versions     []*Version
	bytes, limit int64
}

// NewCache returns a cache for so many bytes of values up to 512 bytes, and so many of larger ones.
func NewCache(source Source, small, large int64) *Cache {
	c := &Cache{source: source, small: queue{limit: small}, large: queue{limit: large}}
	c.absent.cache, c.gone.cache, c.gone.retired = c, c, true
	return c
}

func (c *Cache) queue(size int) *queue {
	if size <= maxSmall {
		return &c.small
	}
	return &c.large
}

// Usage returns the bytes of the cached values, and how often one had to be read from the source.
func (c *Cache) Usage() (bytes int64, misses uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.small.bytes + c.large.bytes, c.misses.Load()
}

// NewVersion is the function NewVersion for a version that the source has. It keeps the value only
// if there is space for it.
func (c *Cache) NewVersion(key, value []byte, create, mod int64, sub int32, count, lease int64) *Version {
	if len(value) <= maxInline {
		return NewVersion(key, value, create, mod, sub, count, lease)
	}
	v := NewVersion(key, nil, create, mod, sub, count, lease)
	v.size, v.sum = uint32(len(value)), checksum(value)
	q := c.queue(len(value))
	c.mu.Lock()
	fits := q.bytes+v.cost() <= q.limit
	if fits {
		q.push(v)
		v.value.Store(hold(value))
	} else {
		v.value.Store(&c.absent)
	}
	c.mu.Unlock()
	return v
}

// Stored says that the source has the values of new versions now, so they may leave memory.
func (c *Cache) Stored(versions []*Version) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range versions {
		if h := v.value.Load(); h != nil && !h.retired {
			c.admit(v)
		}
	}
}

// Retire is for versions that are about to leave the source. Readers may still have them, so the
// values that are in memory stay there. It reports whether any is not.
func (c *Cache) Retire(versions []*Version) (someAbsent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range versions {
		switch h := v.value.Load(); {
		case h == nil:
		case h.data == nil:
			someAbsent = true
			v.value.Store(&c.gone)
		default:
			h.retired = true
			c.dead += int64(v.keyLen) + int64(unsafe.Sizeof(*v))
		}
	}
	if c.dead > (c.small.limit+c.large.limit)/16 { // no quota counts them
		c.small.dropRetired()
		c.large.dropRetired()
		c.dead = 0
	}
	return someAbsent
}

// admit makes space by the clock algorithm: a value that was used gets one more round.
func (c *Cache) admit(v *Version) {
	q := c.queue(int(v.size))
	q.push(v)
	for chances := len(q.versions); q.bytes > q.limit; chances-- {
		oldest := q.pop()
		switch h := oldest.value.Load(); {
		case h.retired:
		case chances > 0 && h.used.Swap(false):
			q.push(oldest)
		default:
			oldest.value.Store(&c.absent)
		}
	}
}

func (q *queue) push(v *Version) {
	q.versions = append(q.versions, v)
	q.bytes += v.cost()
}

func (q *queue) dropRetired() {
	q.versions = slices.DeleteFunc(q.versions, func(v *Version) bool {
		retired := v.value.Load().retired
		if retired {
			q.bytes -= v.cost()
		}
		return retired
	})
}

func (q *queue) pop() *Version {
	v := q.versions[0]
	q.versions[0], q.versions = nil, q.versions[1:]
	q.bytes -= v.cost()
	return v
}

func (v *Version) cost() int64 { return int64(v.size) + heldCost }

func checksum(value []byte) uint32 { return crc32.ChecksumIEEE(value) }

// read gets a value that is not in memory.
func (c *Cache) read(v *Version) []byte {
	c.misses.Add(1)
	value, err := c.source.ReadValue(v)
	if err == nil && !v.Matches(value) {
		err = errors.New("the database file is corrupt: the value does not match its checksum")
	}
	if err != nil {
		panic(unreadable{fmt.Errorf("cannot read the value of revision %d: %w", v.Mod, err)})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if v.value.CompareAndSwap(&c.absent, &held{data: &value[0]}) {
		c.admit(v)
	}
	return value
}

// unreadable is the panic of Version.Value.
type unreadable struct{ error }

// Catch is to be deferred around code that reads values. It turns the failure to read one from a
// Source into an error, which is ErrCompacted if a slow reader has outlived the value.
func Catch(failed func(error)) {
	switch cause := recover().(type) {
	case nil:
	case unreadable:
		failed(cause.error)
	default:
		panic(cause)
	}
}
