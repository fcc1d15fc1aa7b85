// Package waltest has a disk for logs that loses power, for tests of the log and of what stands on it.
package waltest

import (
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// A Disk keeps what a real one would: of writes since the last sync, any sectors at all may
// be there after a power cut.
type Disk struct {
	random *rand.Rand
	files  map[string]*File
	spare  *File
	// PowerFails makes the next sync fail, as the last thing before a Crash.
	PowerFails bool
}

// New returns an empty disk. The random numbers decide which sectors survive.
func New(random *rand.Rand) *Disk { return &Disk{random: random, files: map[string]*File{}} }

const sector = 512

// A File of the disk.
type File struct {
	on      *Disk
	disk    []byte // what is durable
	now     []byte // what a reader sees
	pending []int  // sectors that were written since the last sync
}

// File returns the bytes of a file as a reader sees them, to be changed by the test.
func (c *Disk) File(name string) []byte { return c.files[name].now }

// List returns the names of the files.
func (c *Disk) List() ([]string, error) {
	return slices.Collect(maps.Keys(c.files)), nil
}

// Open returns a file that is there.
func (c *Disk) Open(name string) (wal.File, error) {
	if f, ok := c.files[name]; ok {
		return f, nil
	}
	return nil, fs.ErrNotExist
}

// Create makes a file, which is durable at once.
func (c *Disk) Create(name string, size int, head []byte) (wal.File, error) {
	f := c.spare
	c.spare = nil
	if f == nil || len(f.disk) != size {
		f = &File{on: c, disk: make([]byte, size)}
	}
	copy(f.disk, head)
	f.now, f.pending = slices.Clone(f.disk), nil
	c.files[name] = f
	return f, nil
}

// Prepare does nothing: there is always room.
func (c *Disk) Prepare(int) {}

// Recycle removes a file and keeps its sectors for the next.
func (c *Disk) Recycle(name string) error {
	c.spare = c.files[name]
	delete(c.files, name)
	return nil
}

// Close does nothing.
func (c *Disk) Close() error { return nil }

// Crash cuts the power: what was not synced is there in part, or not at all.
func (c *Disk) Crash() {
	c.PowerFails = false
	for _, f := range c.files {
		for _, s := range f.pending {
			if c.random.IntN(2) == 0 {
				end := min((s+1)*sector, len(f.now))
				copy(f.disk[s*sector:end], f.now[s*sector:end])
			}
		}
		f.now, f.pending = slices.Clone(f.disk), nil
	}
}

// WriteAt writes to the disk's cache.
func (f *File) WriteAt(p []byte, offset int64) (int, error) {
	copy(f.now[offset:], p)
	for s := int(offset) / sector; s <= (int(offset)+len(p)-1)/sector; s++ {
		f.pending = append(f.pending, s)
	}
	return len(p), nil
}

// Sync makes all writes durable.
func (f *File) Sync() error {
	if f.on.PowerFails {
		return errors.New("power failed")
	}
	copy(f.disk, f.now)
	f.pending = nil
	return nil
}

// ReadAll returns a copy of the bytes.
func (f *File) ReadAll() ([]byte, error) { return slices.Clone(f.now), nil }

// Close does nothing.
func (f *File) Close() error { return nil }
