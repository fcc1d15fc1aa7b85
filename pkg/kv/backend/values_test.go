package backend

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// cached is a store with a small cache, whose values follow from their revisions.
type cached struct {
	*Backend
	t     *testing.T
	store *mvcc.Store
	batch Batch
}

const cacheLimit = 4 << 10

func valueAt(revision int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "<%06d>", revision), int(revision*7%200))
}

func (c *cached) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func openCached(t *testing.T, path string) *cached {
	b, err := Open(path)
	c := &cached{Backend: b, t: t}
	c.check(err)
	t.Cleanup(func() { _ = b.Close() })
	b.Cache(cacheLimit, cacheLimit)
	b.Linger(func() bool { return true })
	c.store, err = b.Load()
	c.check(err)
	return c
}

func (c *cached) put(key string) *mvcc.Version {
	txn := c.store.Begin()
	txn.Put([]byte(key), valueAt(txn.Rev()), 0)
	v := txn.Commit()[0]
	c.batch.PutVersion(v)
	return v
}

func (c *cached) compact() {
	gone, _ := c.store.Compact(c.store.Revision()) // it may be compacted already
	for _, v := range gone {
		c.batch.DeleteVersion(v)
	}
}

func (c *cached) flush() {
	c.check(c.Commit(&c.batch, 1, 1))
	c.batch = Batch{}
}

func read(v *mvcc.Version) (err error) {
	defer mvcc.Catch(func(cause error) { err = cause })
	if !bytes.Equal(v.Value(), valueAt(v.Mod)) {
		return fmt.Errorf("revision %d has a wrong value", v.Mod)
	}
	return nil
}

// Readers keep every version, through compactions, flushes and defragmentations.
func TestValuesComeBackFromTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	c, random := openCached(t, path), rand.New(rand.NewPCG(1, 2))
	c.values.linger *= 100
	var all []*mvcc.Version
	readAll := func(versions []*mvcc.Version) {
		for _, v := range versions {
			if err := read(v); err != nil {
				t.Error(err)
			}
		}
	}
	var readers sync.WaitGroup
	for step := range 600 {
		all = append(all, c.put(fmt.Sprint(random.IntN(40))))
		if random.IntN(20) == 0 {
			c.compact()
		}
		if random.IntN(15) == 0 {
			versions := all
			readers.Go(func() { readAll(versions) })
			c.flush()
		}
		if step == 300 {
			c.check(c.Defragment())
		}
	}
	readers.Wait()
	c.flush()
	if size, misses := c.CacheUsage(); size > 2*cacheLimit || misses == 0 {
		t.Errorf("the cache has %d bytes after %d misses", size, misses)
	}
	c.check(c.Close())

	c = openCached(t, path)
	if size, _ := c.CacheUsage(); size > 2*cacheLimit || c.store.View().Extent() < 40 {
		t.Errorf("the cache has %d bytes after a start with %d versions", size, c.store.View().Extent())
	}
	for v := range c.store.View().Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
		c.check(read(v))
	}
}

// evicted returns a version with a large value that is only in the file.
func (c *cached) evicted(key string) *mvcc.Version {
	for len(valueAt(c.store.Revision()+1)) < 1000 {
		c.put("other")
	}
	v := c.put(key)
	for range 100 {
		c.put("other")
	}
	c.flush()
	return v
}

func TestReaderThatOutlivesAValue(t *testing.T) {
	c := openCached(t, filepath.Join(t.TempDir(), "db"))
	soon, late := c.evicted("a"), c.evicted("b")
	c.put("a")
	c.put("b")
	c.compact()
	c.flush()
	c.check(read(soon))
	c.values.close() // as when the time is over
	if err := read(late); !errors.Is(err, mvcc.ErrCompacted) {
		t.Errorf("got %v", err)
	}
}

func TestACompactionOnAFullDiskPinsNoPages(t *testing.T) {
	c := openCached(t, filepath.Join(t.TempDir(), "db"))
	for _, affordable := range []bool{true, false} {
		c.Linger(func() bool { return affordable })
		c.evicted("a")
		c.put("a")
		c.compact()
		c.flush()
		if open := c.db.Stats().OpenTxN; (open > 0) != affordable {
			t.Errorf("affordable: %t; %d transactions are open", affordable, open)
		}
	}
}

func TestDamagedValueIsNotServed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	c := openCached(t, path)
	damaged, intact := c.evicted("a"), c.evicted("b")
	data, err := os.ReadFile(path)
	c.check(err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	c.check(err)
	_, err = file.WriteAt(bytes.ReplaceAll(data, valueAt(damaged.Mod)[:8], []byte("garbage!")), 0)
	c.check(errors.Join(err, file.Close()))
	if err := read(damaged); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("got %v", err)
	}
	c.check(read(intact))
}

func TestVersionsAreEncodedAsByEtcd(t *testing.T) {
	for _, kv := range []*mvccpb.KeyValue{
		{Key: []byte("tombstone")},
		{Key: []byte("empty"), CreateRevision: 2, ModRevision: 3, Version: 1},
		{Key: []byte("k"), Value: make([]byte, 999), CreateRevision: 1 << 40, ModRevision: 1 << 50, Version: 300, Lease: -5},
	} {
		want, err := proto.Marshal(kv)
		got := appendVersion(nil, mvcc.NewVersion(kv.Key, kv.Value, kv.CreateRevision, max(kv.ModRevision, 1), 0, kv.Version, kv.Lease))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is %x, want %x: %v", kv.Key, got, want, err)
		}
	}
}
