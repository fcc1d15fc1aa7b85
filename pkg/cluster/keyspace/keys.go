// Package keyspace gives the keys of the cluster's store their types. Code outside it neither encodes a value nor builds a request.
// Package layout has the table of the keys; a constant of the type Key or Map, beside the type of its value, opens one of its rows.
//
// A string or a []byte is stored as it is, and any other value as JSON. A read needs a quorum, unless it has the option Stale.
// It is a transaction, which hides what the caller's role may not read; Query.Fetch describes the other kind.
package keyspace

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A Key names one value of the type T.
type Key[T any] string

// A Map is a prefix. Each key below it has a value of the type T, and the rest of that key is the value's name.
type Map[T any] string

// At returns the key of a name.
func (m Map[T]) At(name string) Key[T] { return Key[T](string(m) + name) }

// Below returns the part of the map whose names have a prefix.
func (m Map[T]) Below(prefix string) Map[T] { return Map[T](string(m) + prefix) }

// An Option changes a read.
type Option = clientv3.OpOption

// Stale lets any replica respond from its own copy, so the read needs no quorum.
func Stale() Option { return clientv3.WithSerializable() }

// AtRevision reads the store as it was at a revision.
func AtRevision(revision int64) Option { return clientv3.WithRev(revision) }

// ErrDamaged says that a value is not of its key's type. It has no cause, because that could quote a secret.
var ErrDamaged = errors.New("the value is damaged")

func encode[T any](value T) string {
	switch plain := any(value).(type) {
	case string:
		return plain
	case []byte:
		return string(plain)
	}
	text, _ := json.Marshal(value) // no stored type has a field that can fail
	return string(text)
}

// decode returns the zero value for a damaged one: half of a setting may lack its restrictions.
func decode[T any](text []byte) (value T, isValid bool) {
	switch plain := any(&value).(type) {
	case *string:
		*plain = string(text)
	case *[]byte:
		*plain = text
	default:
		if json.Unmarshal(text, plain) != nil {
			return *new(T), false
		}
	}
	return value, true
}

// An Entry is a key as one read has found it.
type Entry[T any] struct {
	Name      string // the rest of the key, if a Map was read
	Value     T
	IsDamaged bool  // Value is then zero
	Revision  int64 // of its last write; 0 if it does not exist
	Created   int64 // the revision of its first write
	Lease     clientv3.LeaseID
	ReadAt    int64 // the store's revision, from which a watch can go on
}

// Exists is also true for a damaged value.
func (e Entry[T]) Exists() bool { return e.Revision != 0 }

func entryOf[T any](kv *mvccpb.KeyValue, prefix string, readAt int64) Entry[T] {
	value, isValid := decode[T](kv.Value)
	return Entry[T]{
		Name: strings.TrimPrefix(string(kv.Key), prefix), Value: value, IsDamaged: !isValid,
		Revision: kv.ModRevision, Created: kv.CreateRevision, Lease: clientv3.LeaseID(kv.Lease), ReadAt: readAt,
	}
}

// Read fails only with the store.
func (k Key[T]) Read(ctx context.Context, store clientv3.KV, options ...Option) (e Entry[T], err error) {
	e.ReadAt, err = ReadAll(ctx, store, []Query{k.ToEntry(&e)}, options...)
	return e, err
}

// Get returns the zero value for a key that does not exist, and ErrDamaged for a value that it cannot decode.
func (k Key[T]) Get(ctx context.Context, store clientv3.KV, options ...Option) (T, error) {
	return k.valueOf(k.Read(ctx, store, options...))
}

func (k Key[T]) valueOf(e Entry[T], err error) (T, error) {
	if e.IsDamaged {
		err = fmt.Errorf("cannot read %s: %w", k, ErrDamaged)
	}
	return e.Value, err
}

// Entries returns all keys of the map in their order, with the damaged ones, and the store's revision.
func (m Map[T]) Entries(ctx context.Context, store clientv3.KV, options ...Option) (all []Entry[T], revision int64, err error) {
	revision, err = ReadAll(ctx, store, []Query{m.ToEntries(&all)}, options...)
	return all, revision, err
}

// List returns the values by name. It leaves out those that are damaged, so that one bad key stops nothing else.
func (m Map[T]) List(ctx context.Context, store clientv3.KV, options ...Option) (values map[string]T, err error) {
	err = NewCopy(m.Into(&values)).Load(ctx, store, options...)
	return values, err
}

// Set writes a value without a condition.
func (k Key[T]) Set(ctx context.Context, store clientv3.KV, value T) error {
	return Commit(ctx, store, nil, k.Put(value))
}

// Create leaves a key alone that exists.
func (k Key[T]) Create(ctx context.Context, store clientv3.KV, value T) error {
	err := Commit(ctx, store, []Condition{k.Absent()}, k.Put(value))
	if errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}
