package backend

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/mvcc"
)

// Revision is the key of a version in the bucket Keys: the revision, "_", which change of
// its transaction it was, and "t" behind that of a tombstone.
func Revision(mod int64, sub int32, tombstone bool) []byte {
	key := binary.BigEndian.AppendUint64(make([]byte, 0, 18), uint64(mod))
	key = append(key, '_')
	key = binary.BigEndian.AppendUint64(key, uint64(sub))
	if tombstone {
		key = append(key, 't')
	}
	return key
}

// PutVersion adds a version of a key to the batch.
func (b *Batch) PutVersion(v *mvcc.Version) error {
	kv := &mvccpb.KeyValue{Key: v.Key()}
	if !v.Deleted() {
		kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease = v.Value(), v.Create, v.Mod, v.Count, v.Lease
	}
	value, err := proto.Marshal(kv)
	if err != nil {
		return fmt.Errorf("cannot encode a version of %q: %w", v.Key(), err)
	}
	if v.Note != 0 {
		value = protowire.AppendVarint(protowire.AppendTag(value, noteField, protowire.VarintType), uint64(v.Note))
	}
	b.Put(Keys, Revision(v.Mod, v.Sub, v.Deleted()), value)
	return nil
}

// noteField is the field for a version's note in what is otherwise etcd's KeyValue. Its
// tools pass over fields that they do not know.
const noteField = 100

// DeleteVersion takes a version out, after a compaction.
func (b *Batch) DeleteVersion(v *mvcc.Version) { b.Delete(Keys, Revision(v.Mod, v.Sub, v.Deleted())) }

// newestRevision returns the revision of the store that a transaction sees.
func newestRevision(tx *bbolt.Tx) int64 {
	last, _ := tx.Bucket([]byte(Keys)).Cursor().Last()
	newest := int64(1)
	for _, revision := range [][]byte{last, tx.Bucket([]byte(Meta)).Get([]byte(MetaFinishedCompact))} {
		if len(revision) >= 8 {
			newest = max(newest, int64(binary.BigEndian.Uint64(revision)))
		}
	}
	return newest
}
