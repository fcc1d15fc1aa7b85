package keyspace

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// NamesOnly leaves the values out of a read.
func NamesOnly() Option { return clientv3.WithKeysOnly() }

// LastWritten reads only the key of a map that was written last.
func LastWritten() Option { return combine(clientv3.WithLastRev()) }

// FirstCreated reads only the oldest key of a map.
func FirstCreated() Option { return combine(clientv3.WithFirstCreate()) }

func combine(options []Option) Option {
	return func(op *clientv3.Op) {
		for _, option := range options {
			option(op)
		}
	}
}

// Fetch is Read by means of Query.Fetch.
func (k Key[T]) Fetch(ctx context.Context, store clientv3.KV, options ...Option) (e Entry[T], err error) {
	e.ReadAt, err = k.ToEntry(&e).Fetch(ctx, store, options...)
	return e, err
}

// FetchValue is to Get what Fetch is to Read.
func (k Key[T]) FetchValue(ctx context.Context, store clientv3.KV, options ...Option) (T, error) {
	return k.valueOf(k.Fetch(ctx, store, options...))
}

// Fetch is to Entries what Key.Fetch is to Read.
func (m Map[T]) Fetch(ctx context.Context, store clientv3.KV, options ...Option) (all []Entry[T], revision int64, err error) {
	revision, err = m.ToEntries(&all).Fetch(ctx, store, options...)
	return all, revision, err
}

// FetchValues is to List what Key.Fetch is to Read.
func (m Map[T]) FetchValues(ctx context.Context, store clientv3.KV, options ...Option) (map[string]T, error) {
	entries, _, err := m.Fetch(ctx, store, options...)
	return Values(entries), err
}

// FetchNames returns the sorted names of the map.
func (m Map[T]) FetchNames(ctx context.Context, store clientv3.KV, options ...Option) ([]string, error) {
	entries, _, err := m.Fetch(ctx, store, append([]Option{NamesOnly()}, options...)...)
	return lists.Map(entries, func(e Entry[T]) string { return e.Name }), err
}

// ClusterID returns the ID of the store that has the map. It needs no quorum.
func (m Map[T]) ClusterID(ctx context.Context, store clientv3.KV) (uint64, error) {
	reply, err := store.Get(ctx, string(m), Stale())
	if err != nil {
		return 0, err
	}
	return reply.Header.GetClusterId(), nil
}

// Values returns the values of some entries by name, without those that are damaged.
func Values[T any](entries []Entry[T]) map[string]T {
	values := map[string]T{}
	for _, e := range entries {
		if !e.IsDamaged {
			values[e.Name] = e.Value
		}
	}
	return values
}

// Decode returns the value in some bytes that were read from the key. That is the zero value if they are damaged.
func (Key[T]) Decode(text []byte) (value T, isValid bool) { return decode[T](text) }

// Encode returns the bytes that Put would store.
func (Key[T]) Encode(value T) string { return encode(value) }

// Has is the condition that the key has a value.
func (k Key[T]) Has(value T) Condition {
	return clientv3.Compare(clientv3.Value(string(k)), "=", encode(value))
}

// Replace is Put for a key that exists, and keeps its lease.
func (k Key[T]) Replace(value T) Write {
	return clientv3.OpPut(string(k), encode(value), clientv3.WithIgnoreLease())
}

// CheckWritable fails unless the caller's role may write the map. It asks for a write that never runs.
func (m Map[T]) CheckWritable(ctx context.Context, store clientv3.KV) error {
	never := clientv3.Compare(clientv3.Version(string(m)), "<", 0)
	_, err := Request(ctx, store, []Condition{never}, clientv3.OpPut(string(m), ""))
	return err
}

// ListAfter is Commit that also returns the keys which the map has after the writes, without their values.
func (m Map[T]) ListAfter(ctx context.Context, store clientv3.KV, conditions []Condition, writes ...Write) ([]Entry[T], error) {
	var entries []Entry[T]
	list := []Query{m.ToEntries(&entries)}
	reply, err := Request(ctx, store, conditions, slices.Concat(writes, reads(list, []Option{NamesOnly()}))...)
	if err == nil && !reply.Succeeded {
		return nil, ErrConflict
	}
	_, err = distribute(list, reply, err)
	return entries, err
}
