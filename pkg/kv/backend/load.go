package backend

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Load reads the store: every version that the file holds.
func (b *Backend) Load() (*mvcc.Store, error) {
	versions := b.loaded
	b.loaded = nil
	if r := b.remains.Load(); r != nil {
		versions = r.versions
	} else if versions == nil {
		s, err := b.Snapshot()
		if err == nil {
			_, err = s.walk(context.Background(), b.collector(&versions))
			err = errors.Join(err, s.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", b.path, err)
		}
	}
	if len(versions) > 100_000 {
		runtime.GC() // so that the index reuses the memory that reading the file took
	}
	mvcc.SortByRevision(versions)
	var last, compacted int64
	if len(versions) > 0 {
		last = versions[len(versions)-1].Mod
	}
	if data := b.Get(Meta, MetaFinishedCompact); len(data) >= 8 {
		compacted = int64(binary.BigEndian.Uint64(data))
	}
	return mvcc.Load(versions, max(last, compacted, 1), compacted), nil
}

// collector returns a visitor that appends the versions to a list.
func (b *Backend) collector(versions *[]*mvcc.Version) visitor {
	newVersion := mvcc.NewVersion
	if b.values != nil {
		newVersion = b.values.current().NewVersion
	}
	return collect(versions, newVersion)
}

func collect(versions *[]*mvcc.Version, newVersion versionMaker) visitor {
	return func(bucket, key, value []byte) error {
		if Bucket(bucket) != Keys {
			return nil
		}
		v, err := decodeVersion(key, value, newVersion)
		if err != nil {
			return fmt.Errorf("%w: revision %x: %w", ErrDamaged, key, err)
		}
		*versions = append(*versions, v)
		return nil
	}
}

// A versionMaker is mvcc.NewVersion, or that of a cache.
type versionMaker func(key, value []byte, create, mod int64, sub int32, count, lease int64) *mvcc.Version

// decodeVersion reads what PutVersion has written.
func decodeVersion(revision, data []byte, newVersion versionMaker) (*mvcc.Version, error) {
	if !isRevision(revision) {
		return nil, errors.New("invalid revision")
	}
	var r record
	if err := r.decode(data); err != nil {
		return nil, err
	}
	mod, sub := int64(binary.BigEndian.Uint64(revision)), int32(binary.BigEndian.Uint64(revision[9:]))
	if len(revision) == 18 { // a tombstone
		r = record{key: r.key, note: r.note}
	}
	v := newVersion(r.key, r.value, r.create, mod, sub, r.count, r.lease)
	v.Note = r.note
	return v, nil
}

// A record is a KeyValue of etcd. It is not taken apart by the usual decoder because a million of
// them stand between a member and its start.
type record struct {
	key, value                 []byte // point into the data
	create, count, lease, note int64
	size, sum                  int64 // of the value, in a manifest
}

func (r *record) decode(data []byte) error {
	for len(data) > 0 {
		field, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
		switch {
		case kind == protowire.BytesType && field == 1:
			r.key, n = protowire.ConsumeBytes(data)
		case kind == protowire.BytesType && field == 5:
			r.value, n = protowire.ConsumeBytes(data)
		case kind == protowire.VarintType:
			var number uint64
			number, n = protowire.ConsumeVarint(data)
			r.set(field, int64(number))
		default:
			n = protowire.ConsumeFieldValue(field, kind, data)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
	}
	return nil
}

func (r *record) set(field protowire.Number, number int64) {
	switch field {
	case 2:
		r.create = number
	case 4:
		r.count = number
	case 6:
		r.lease = number
	case noteField:
		r.note = number
	case sizeField:
		r.size = number
	case sumField:
		r.sum = number
	}
}
