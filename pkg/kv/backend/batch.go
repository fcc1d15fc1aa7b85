package backend

import "github.com/corebox-os/corebox/pkg/kv/internal/mvcc"

// A Batch collects changes for one Commit. The last change of a key wins.
type Batch struct {
	changes        []change
	added, deleted []*mvcc.Version
	addedAt        []int // the changes whose values Commit encodes from added
}

type change struct {
	bucket Bucket
	key    []byte
	value  []byte // nil to delete
}

// Put sets a key. The slices must not be changed afterwards.
func (b *Batch) Put(bucket Bucket, key, value []byte) {
	if value == nil {
		value = []byte{}
	}
	b.changes = append(b.changes, change{bucket, key, value})
}

// Delete removes a key, if it is there.
func (b *Batch) Delete(bucket Bucket, key []byte) {
	b.changes = append(b.changes, change{bucket, key, nil})
}

// Append adds the changes of a later batch, which must not be used afterwards.
func (b *Batch) Append(later *Batch) {
	for _, at := range later.addedAt {
		b.addedAt = append(b.addedAt, len(b.changes)+at)
	}
	b.changes = append(b.changes, later.changes...)
	b.added, b.deleted = append(b.added, later.added...), append(b.deleted, later.deleted...)
}

// Len returns the number of changes.
func (b *Batch) Len() int { return len(b.changes) }
