package keyspace

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A Query reads a key or a map into a variable, once.
type Query struct {
	keys Range
	take func(kv *mvccpb.KeyValue, readAt int64) error
}

// To leaves the variable alone if the key is absent. The query fails with ErrDamaged for a value that it cannot decode.
func (k Key[T]) To(variable *T) Query {
	return Query{k.Range(), func(kv *mvccpb.KeyValue, _ int64) (err error) {
		*variable, err = decodeStrictly[T](kv)
		return err
	}}
}

// To appends the values in the order of their keys. The query fails with ErrDamaged for a value that it cannot decode.
func (m Map[T]) To(values *[]T) Query {
	return Query{m.Range(), func(kv *mvccpb.KeyValue, _ int64) error {
		value, err := decodeStrictly[T](kv)
		*values = append(*values, value)
		return err
	}}
}

// ToEntry is To for a caller that needs the revision, or goes on after a damaged value.
func (k Key[T]) ToEntry(entry *Entry[T]) Query {
	return Query{k.Range(), func(kv *mvccpb.KeyValue, readAt int64) error {
		*entry = entryOf[T](kv, string(k), readAt)
		return nil
	}}
}

// ToEntries is To for a caller that needs the names or the revisions, or goes on after a damaged value.
func (m Map[T]) ToEntries(entries *[]Entry[T]) Query {
	return Query{m.Range(), func(kv *mvccpb.KeyValue, readAt int64) error {
		*entries = append(*entries, entryOf[T](kv, string(m), readAt))
		return nil
	}}
}

func decodeStrictly[T any](kv *mvccpb.KeyValue) (T, error) {
	value, isValid := decode[T](kv.Value)
	if !isValid {
		return value, fmt.Errorf("cannot decode %s: %w", kv.Key, ErrDamaged)
	}
	return value, nil
}

func (q Query) takeAll(kvs []*mvccpb.KeyValue, readAt int64) error {
	for _, kv := range kvs {
		if err := q.take(kv, readAt); err != nil {
			return err
		}
	}
	return nil
}

// ReadAll runs queries in ONE transaction, and returns the store's revision. What the caller's role may not read seems absent.
func ReadAll(ctx context.Context, store clientv3.KV, queries []Query, options ...Option) (revision int64, err error) {
	var reads []clientv3.Op
	for _, q := range queries {
		reads = append(reads, q.keys.get(options))
	}
	reply, err := Request(ctx, store, nil, reads...)
	if err != nil {
		return 0, err
	}
	for i, q := range queries {
		if err := q.takeAll(reply.Responses[i].GetResponseRange().GetKvs(), reply.Header.GetRevision()); err != nil {
			return 0, err
		}
	}
	return reply.Header.GetRevision(), nil
}

// Fetch runs a query outside a transaction, and returns the store's revision. Unlike any other read, it is refused for a key that the
// caller's role may not read, the client repeats it when a member fails, and only ctx limits it.
// A deployer's gateway does not pass it on.
func (q Query) Fetch(ctx context.Context, store clientv3.KV, options ...Option) (revision int64, err error) {
	reply, err := store.Get(ctx, q.keys.Key, append([]Option{clientv3.WithRange(q.keys.End)}, options...)...)
	if err != nil {
		return 0, err
	}
	return reply.Header.GetRevision(), q.takeAll(reply.Kvs, reply.Header.GetRevision())
}

// Count returns the number of keys and the store's revision. It is a request like that of Query.Fetch.
func (m Map[T]) Count(ctx context.Context, store clientv3.KV, options ...Option) (count, revision int64, err error) {
	reply, err := store.Get(ctx, string(m), append([]Option{clientv3.WithPrefix(), clientv3.WithCountOnly()}, options...)...)
	if err != nil {
		return 0, 0, err
	}
	return reply.Count, reply.Header.GetRevision(), nil
}

// CheckAccess fails if the caller's role may not read the map, which other reads would only find empty.
func (m Map[T]) CheckAccess(ctx context.Context, store clientv3.KV) error {
	_, err := m.At("").Fetch(ctx, store, NamesOnly())
	return err
}
