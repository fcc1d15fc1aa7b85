package backend

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Recheck reads the whole of a file that counts as damaged. If it is intact after all, as after a
// read error that does not repeat, Recheck returns its last entry. It still takes no writes until it
// is opened again.
func (b *Backend) Recheck(ctx context.Context) (index uint64, err error) {
	file, err := os.Open(b.path) // without bbolt, which would wait for this backend's lock
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // it is only read
	meta, err := pages.ReadMeta(file, os.Getpagesize())
	if err != nil {
		return 0, err
	}
	if size, _ := b.Size(); size < meta.Size() {
		return 0, fmt.Errorf("it is truncated to %d of %d bytes", size, meta.Size())
	}
	var sum, stored uint64
	reader := pages.NewReader(file, meta.Size(), meta.PageSize())
	err = reader.Walk(meta.Root(), func(bucket, key, value []byte) error {
		sum += recordHash(bucket, key, value)
		if isChecksum(bucket, key) {
			stored = number(value[:len(value)/2])
		}
		if Bucket(bucket) == Meta && string(key) == MetaIndex {
			index = number(value)
		}
		return ctx.Err()
	})
	if err != nil {
		return 0, err
	}
	if sum != stored {
		return 0, errChecksum
	}
	return index, reader.CheckFreelist(meta)
}

// SyncManifest makes the manifest of a damaged file durable, and returns its last entry.
func (b *Backend) SyncManifest(owner string) (index uint64, err error) {
	file, err := os.Open(b.path + manifestSuffix)
	if err != nil {
		return 0, errNoManifest()
	}
	defer func() { _ = file.Close() }() // it is only read
	_, _, err = readManifest(file, owner, func(payload []byte) {
		eachChange(payload, func(c change) {
			if c.bucket == Meta && string(c.key) == MetaIndex {
				index = number(c.value)
			}
		})
	})
	if err != nil {
		return 0, err
	}
	if err := file.Sync(); err != nil {
		return 0, err
	}
	return index, atomicfile.SyncDir(filepath.Dir(b.path))
}

// Rebuild writes to a new path what the manifest says that the damaged file had, with borrowed values
// in place of the lost ones. Once it has found all values, it asks reserve for about the bytes that it
// needs. The caller removes the file after an error.
func (b *Backend) Rebuild(ctx context.Context, owner, path string, reserve func(size int64) error) (err error) {
	defer mvcc.Catch(func(cause error) { err = cause })
	r := &remains{records: map[Bucket]map[string][]byte{}}
	if err := r.readManifest(b, owner); err != nil {
		return err
	}
	const overhead = 64 // bytes of a record, beside the key and the value
	var size int64
	for _, v := range r.versions {
		if err := ctx.Err(); err != nil {
			return err
		}
		size += int64(len(v.Key()) + len(v.Value()) + overhead)
	}
	if err := reserve(2 * size); err != nil { // pages may be half empty
		return err
	}
	index, term := number(r.records[Meta][MetaIndex]), number(r.records[Meta][MetaTerm])
	return r.write(ctx, path, r.versions, append(slices.Clone(buckets), Labels), index, term)
}

// Replace puts a synced file in the place of a damaged one that is not in use, which is kept as Damaged.
// At every moment path has one of the two. The manifest stays: it is right about an earlier entry.
func Replace(path, with string) error {
	for _, suffix := range []string{"", manifestSuffix} {
		if err := os.RemoveAll(Damaged(path) + suffix); err != nil {
			return err
		}
		_ = os.Link(path+suffix, Damaged(path)+suffix) // the store no longer needs it
	}
	if err := os.Rename(with, path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// isManifestKept reports whether the manifest is also that of the damaged file, and so must not grow.
func (b *Backend) isManifestKept() bool {
	current, _ := os.Stat(b.path + manifestSuffix) // a missing file is the same as no other
	kept, _ := os.Stat(Damaged(b.path) + manifestSuffix)
	return os.SameFile(current, kept)
}

// EnsureManifest starts to write a manifest if there is no current one. Commits do that too, but a store
// may have none for a long time.
func (b *Backend) EnsureManifest() {
	if !b.write.TryLock() {
		return
	}
	defer b.write.Unlock()
	if b.keeper != nil {
		b.renewManifestIfDue()
	}
}
