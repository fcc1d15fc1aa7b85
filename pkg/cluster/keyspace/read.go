package keyspace

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Query reads a key or a map into a variable, once.
type Query struct {
	keys  Range
	take  func(kv *mvccpb.KeyValue, readAt int64) error
	count *int64 // instead of take
}

// To leaves the variable alone if the key is absent. The query fails with ErrDamaged for a value that it cannot decode.
func (k Key[T]) To(variable *T) Query {
	return Query{keys: k.Range(), take: func(kv *mvccpb.KeyValue, _ int64) (err error) {
		*variable, err = decodeStrictly[T](kv)
		return err
	}}
}

// To appends the values in the order of their keys. The query fails with ErrDamaged for a value that it cannot decode.
func (m Map[T]) To(values *[]T) Query {
	return Query{keys: m.Range(), take: func(kv *mvccpb.KeyValue, _ int64) error {
		value, err := decodeStrictly[T](kv)
		*values = append(*values, value)
		return err
	}}
}

// ToEntry is To for a caller that needs the revision, or goes on after a damaged value.
func (k Key[T]) ToEntry(entry *Entry[T]) Query {
	return Query{keys: k.Range(), take: func(kv *mvccpb.KeyValue, readAt int64) error {
		*entry = entryOf[T](kv, string(k), readAt)
		return nil
	}}
}

// ToEntries is To for a caller that needs the names or the revisions, or goes on after a damaged value.
func (m Map[T]) ToEntries(entries *[]Entry[T]) Query {
	return Query{keys: m.Range(), take: func(kv *mvccpb.KeyValue, readAt int64) error {
		*entries = append(*entries, entryOf[T](kv, string(m), readAt))
		return nil
	}}
}

// ToCount reads only how many keys the range has.
func (r Range) ToCount(count *int64) Query { return Query{keys: r, count: count} }

func decodeStrictly[T any](kv *mvccpb.KeyValue) (T, error) {
	value, isValid := decode[T](kv.Value)
	if !isValid {
		return value, fmt.Errorf("cannot decode %s: %w", kv.Key, ErrDamaged)
	}
	return value, nil
}

func (q Query) options(more []Option) []Option {
	all := append([]Option{clientv3.WithRange(q.keys.End)}, more...)
	if q.count != nil {
		all = append(all, clientv3.WithCountOnly())
	}
	return all
}

func (q Query) takeAll(response *pb.RangeResponse, readAt int64) error {
	if q.count != nil {
		*q.count = response.GetCount()
		return nil
	}
	for _, kv := range response.GetKvs() {
		if err := q.take(kv, readAt); err != nil {
			return err
		}
	}
	return nil
}

// ReadAll runs queries in ONE transaction, and returns the store's revision. What the caller's role may not read seems absent.
func ReadAll(ctx context.Context, store clientv3.KV, queries []Query, options ...Option) (revision int64, err error) {
	reply, err := Request(ctx, store, nil, reads(queries, options)...)
	return distribute(queries, reply, err)
}

// FetchAll is ReadAll that only ctx limits.
func FetchAll(ctx context.Context, store clientv3.KV, queries []Query, options ...Option) (revision int64, err error) {
	reply, err := store.Txn(ctx).Then(reads(queries, options)...).Commit()
	return distribute(queries, reply, err)
}

// FetchRaw is FetchAll for a caller that decodes some keys itself. It returns the values of those that exist.
func FetchRaw(ctx context.Context, store clientv3.KV, keys []string, options ...Option) (values map[string][]byte, revision int64, err error) {
	values = map[string][]byte{}
	take := func(kv *mvccpb.KeyValue, _ int64) error {
		values[string(kv.Key)] = kv.Value
		return nil
	}
	queries := lists.Map(keys, func(key string) Query { return Query{keys: Range{Key: key}, take: take} })
	revision, err = FetchAll(ctx, store, queries, options...)
	return values, revision, err
}

func reads(queries []Query, options []Option) []clientv3.Op {
	return lists.Map(queries, func(q Query) clientv3.Op { return clientv3.OpGet(q.keys.Key, q.options(options)...) })
}

// distribute takes the outcome of a transaction that has ended with the queries, and returns the store's revision.
func distribute(queries []Query, reply *clientv3.TxnResponse, err error) (revision int64, _ error) {
	if err != nil {
		return 0, err
	}
	revision = reply.Header.GetRevision()
	for i, response := range reply.Responses[len(reply.Responses)-len(queries):] {
		if err := queries[i].takeAll(response.GetResponseRange(), revision); err != nil {
			return revision, err
		}
	}
	return revision, nil
}

// Fetch runs a query outside a transaction, and returns the store's revision. Unlike any other read, it is refused for a key that the
// caller's role may not read, the client repeats it when a member fails, and only ctx limits it.
// A deployer's gateway does not pass it on.
func (q Query) Fetch(ctx context.Context, store clientv3.KV, options ...Option) (revision int64, err error) {
	reply, err := store.Get(ctx, q.keys.Key, q.options(options)...)
	if err != nil {
		return 0, err
	}
	return reply.Header.GetRevision(), q.takeAll((*pb.RangeResponse)(reply), reply.Header.GetRevision())
}

// Count returns the number of keys by means of Query.Fetch.
func (r Range) Count(ctx context.Context, store clientv3.KV, options ...Option) (count int64, err error) {
	_, err = r.ToCount(&count).Fetch(ctx, store, options...)
	return count, err
}

// CheckAccess fails if the caller's role may not read the map, which other reads would only find empty.
func (m Map[T]) CheckAccess(ctx context.Context, store clientv3.KV) error {
	_, err := m.At("").Range().Count(ctx, store)
	return err
}
