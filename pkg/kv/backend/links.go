package backend

import (
	"fmt"
	"unsafe"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
)

// bbolt follows a cycle of links until the process has no stack or memory left, and guarded cannot
// recover from that. So the links are followed here first, inside guarded. A scan of the bucket Keys
// has Verify before it instead, which reads in the order of the file.

// afterRevisions is greater than all keys of the bucket Keys, so its path is that of Cursor.Last.
const afterRevisions = "\xff"

// mapping is valid until the transaction ends or commits.
func mapping(tx *bbolt.Tx) pages.Mapping {
	info := tx.DB().Info()
	start := *(**byte)(unsafe.Pointer(&info.Data)) // an address outside Go's heap
	return pages.Mapping{Data: unsafe.Slice(start, tx.Size()), PageSize: info.PageSize}
}

// checkPath comes BEFORE bbolt looks for a key.
func checkPath(bucket *bbolt.Bucket, key []byte) error {
	if bucket.Root() == 0 { // it is inline, and has no links
		return nil
	}
	return asDamage(mapping(bucket.Tx()).CheckPath(uint64(bucket.Root()), key))
}

// checkTree comes BEFORE bbolt goes through a bucket.
func checkTree(bucket *bbolt.Bucket) error {
	if bucket == nil || bucket.Root() == 0 {
		return nil
	}
	return asDamage(mapping(bucket.Tx()).CheckTree(uint64(bucket.Root())))
}

// checkRoot comes BEFORE bbolt looks for a bucket.
func checkRoot(tx *bbolt.Tx) error { return checkTree(tx.Cursor().Bucket()) }

func asDamage(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// get is Bucket.Get.
func get(bucket *bbolt.Bucket, key []byte) ([]byte, error) {
	if err := checkPath(bucket, key); err != nil {
		return nil, err
	}
	return bucket.Get(key), nil
}

// lastRevision returns the last key of the bucket Keys, or nil.
func lastRevision(keys *bbolt.Bucket) ([]byte, error) {
	if err := checkPath(keys, []byte(afterRevisions)); err != nil {
		return nil, err
	}
	last, _ := keys.Cursor().Last()
	return last, nil
}
