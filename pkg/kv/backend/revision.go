package backend

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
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
func (b *Batch) PutVersion(v *mvcc.Version) {
	b.added, b.addedAt = append(b.added, v), append(b.addedAt, len(b.changes))
	b.Put(Keys, Revision(v.Mod, v.Sub, v.Deleted()), nil)
}

// bytes is about what the batch adds to the file.
func (b *Batch) bytes() (size int) {
	for _, v := range b.added {
		size += v.Size()
	}
	return size + 64*len(b.changes) + 4096*len(b.deleted)
}

func isRevision(key []byte) bool {
	return (len(key) == 17 || len(key) == 18 && key[17] == 't') && key[8] == '_'
}

// encode returns the changes with the values of the versions, all of which are in one buffer. It
// uses the given one, which may be nil, if that is large enough.
func (b *Batch) encode(buffer *[]byte) ([]change, *[]byte) {
	const numbers = 72 // bytes, at most, beside the key and the value
	size := 0
	for _, v := range b.added {
		size += v.Size() + numbers
	}
	if buffer == nil || cap(*buffer) < size {
		buffer = new(make([]byte, 0, size+size/4))
	}
	changes, data := slices.Clone(b.changes), (*buffer)[:0]
	for i, v := range b.added {
		start := len(data)
		data = appendVersion(data, v)
		changes[b.addedAt[i]].value = data[start:len(data):len(data)]
	}
	return changes, buffer
}

// appendVersion writes etcd's KeyValue, byte for byte as its encoder does: members compare hashes.
func appendVersion(b []byte, v *mvcc.Version) []byte {
	b = appendBytes(b, 1, v.Key())
	if !v.Deleted() {
		b = appendNumber(b, 2, v.Create)
		b = appendNumber(b, 3, v.Mod)
		b = appendNumber(b, 4, v.Count)
		b = appendBytes(b, 5, v.Value())
		b = appendNumber(b, 6, v.Lease)
	}
	return appendNumber(b, noteField, v.Note)
}

func appendBytes(b []byte, field protowire.Number, value []byte) []byte {
	if len(value) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}

func appendNumber(b []byte, field protowire.Number, value int64) []byte {
	if value == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(value))
}

// noteField is the field for a version's note in what is otherwise etcd's KeyValue. Its
// tools pass over fields that they do not know.
const noteField = 100

// DeleteVersion takes a version out, after a compaction.
func (b *Batch) DeleteVersion(v *mvcc.Version) {
	b.Delete(Keys, Revision(v.Mod, v.Sub, v.Deleted()))
	b.deleted = append(b.deleted, v)
}
