package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// step is how many bytes Defragment writes at a time: the log's next sync may have to wait for
// the disk to take them.
const step = 1 << 20

// unfinished is what the name of a file ends with that Defragment has not put in its place.
const unfinished = ".defrag"

// A fresh is the file that Defragment makes. Versions of keys are never changed and only ever
// added at the end, so they can be copied while others commit.
type fresh struct {
	*file
	last []byte   // revision that was copied last
	gone [][]byte // that a compaction has taken from the old file since
}

// Defragment writes the file anew without its free pages. Everybody goes on meanwhile; only
// commits wait for the last few versions, and those who change the store do not wait for commits.
func (b *Backend) Defragment() (err error) {
	b.defragment.Lock()
	defer b.defragment.Unlock()
	if err := b.Verify(context.Background()); err != nil { // the copy would bury the damage in a new file
		return fmt.Errorf("cannot defragment %s: %w", b.path, err)
	}
	defer b.scanning()()
	path := b.path + unfinished
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("cannot defragment %s: %w", b.path, err)
	}
	opened, err := bbolt.Open(path, 0o600, options())
	if err != nil {
		return fmt.Errorf("cannot defragment %s: %w", b.path, err)
	}
	db, err := newFile(opened)
	if err != nil {
		return fmt.Errorf("cannot defragment %s: %w", b.path, err)
	}
	to := &fresh{file: db}
	b.write.Lock()
	b.copy = to
	b.write.Unlock()
	// The second time, it has only what came meanwhile. Writers may be faster than this, so
	// there is an end to it.
	for range 2 {
		end := b.newest()
		for more := true; err == nil && more && bytes.Compare(to.last, end) < 0; {
			begin := time.Now()
			more, err = b.copyVersions(to)
			time.Sleep(time.Since(begin)) // half of the disk is for others
		}
	}
	b.write.Lock()
	defer b.write.Unlock()
	current := b.copy == to // no snapshot has taken the place of the old file
	b.copy = nil
	if err == nil {
		err = b.Damage()
	}
	if err == nil && current {
		err = b.finish(to)
	}
	if err = errors.Join(err, db.close()); err != nil || !current {
		os.Remove(path)
	}
	if err != nil {
		return fmt.Errorf("cannot defragment %s: %w", b.path, err)
	}
	if !current {
		return nil
	}
	return b.replace(path)
}

// newest returns the revision of the last version, nil when there is none.
func (b *Backend) newest() (revision []byte) {
	b.view(func(tx *bbolt.Tx) error {
		key, err := lastRevision(tx.Bucket([]byte(Keys)))
		revision = slices.Clone(key)
		return err
	})
	return revision
}

// copyVersions copies the next versions, as many as a step has, and says whether there are more.
func (b *Backend) copyVersions(to *fresh) (more bool, err error) {
	err = b.view(func(from *bbolt.Tx) error {
		defer forget(from)
		return to.transact(func(tx *bbolt.Tx) error {
			keys, err := tx.CreateBucketIfNotExists([]byte(Keys))
			if err != nil {
				return err
			}
			keys.FillPercent = 0.9
			c := from.Bucket([]byte(Keys)).Cursor()
			key, value := c.Seek(to.last)
			if key != nil && string(key) == string(to.last) {
				key, value = c.Next()
			}
			for size := 0; key != nil && size < step; key, value = c.Next() {
				if err := keys.Put(key, value); err != nil {
					return err
				}
				size += len(key) + len(value)
				to.last = append(to.last[:0], key...)
			}
			more = key != nil
			return nil
		})
	})
	return more, err
}

// finish copies what has come since, and all that is not a version of a key.
func (b *Backend) finish(to *fresh) error {
	for more := true; more; {
		var err error
		if more, err = b.copyVersions(to); err != nil {
			return err
		}
	}
	err := b.view(func(from *bbolt.Tx) error {
		return to.transact(func(tx *bbolt.Tx) error {
			keys := tx.Bucket([]byte(Keys))
			for _, key := range to.gone {
				if err := keys.Delete(key); err != nil {
					return err
				}
			}
			return from.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
				if string(name) == string(Keys) {
					return nil
				}
				copied, err := tx.CreateBucket(name)
				if err != nil {
					return err
				}
				return bucket.ForEach(copied.Put)
			})
		})
	})
	if err != nil {
		return err
	}
	return noteFree(to.file)
}

// forgets notes the versions that a commit takes from the file while it is copied.
func (f *fresh) forgets(batch *Batch) {
	for _, c := range batch.changes {
		if f != nil && c.bucket == Keys && c.value == nil {
			f.gone = append(f.gone, c.key)
		}
	}
}
