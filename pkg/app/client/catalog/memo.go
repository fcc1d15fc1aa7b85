package catalog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A rawKey is a key whose value is not decoded.
type rawKey = keyspace.Key[[]byte]

// A memo reads documents and definitions only once. Their keys are digests of their values, so they never go stale.
type memo struct {
	clientv3.KV
	values   map[rawKey][]byte
	prefixes []keyspace.Map[[]byte] // whose keys have been read
	failure  error                  // the first
}

func newMemo(store clientv3.KV) *memo {
	return &memo{KV: store, values: map[rawKey][]byte{}}
}

// maxOps is below the store's limit for a transaction.
const maxOps = 100

// get returns the zero value for a key that is absent or damaged.
func (m *memo) get[T any](ctx context.Context, key keyspace.Key[T]) (T, error) {
	err := m.getEach(ctx, rawKey(key))
	value, _ := key.Decode(m.values[rawKey(key)])
	return value, err
}

// getOnce is get that also remembers that a key is absent.
func (m *memo) getOnce[T any](ctx context.Context, key keyspace.Key[T]) (T, error) {
	value, err := m.get(ctx, key)
	if err == nil && m.values[rawKey(key)] == nil {
		m.values[rawKey(key)] = []byte{}
	}
	return value, err
}

// getEach reads the wanted keys that it lacks, many in one request.
func (m *memo) getEach(ctx context.Context, wanted ...rawKey) error {
	for some := range slices.Chunk(m.lacking(wanted), maxOps) {
		if err := m.read(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// getAll reads the keys below a prefix, and a few others, in one request.
func (m *memo) getAll(ctx context.Context, prefix keyspace.Map[[]byte], others ...rawKey) error {
	if slices.Contains(m.prefixes, prefix) {
		return m.getEach(ctx, others...)
	}
	if err := m.read(ctx, append(m.lacking(others), prefix.Range())); err != nil {
		return err
	}
	m.prefixes = append(m.prefixes, prefix)
	return nil
}

// getBelow reads the keys below some prefixes, many in one request.
func (m *memo) getBelow(ctx context.Context, prefixes []keyspace.Map[[]byte]) error {
	for some := range slices.Chunk(prefixes, maxOps) {
		var ranges []keyspace.Range
		for _, prefix := range some {
			ranges = append(ranges, prefix.Range())
		}
		if err := m.read(ctx, ranges); err != nil {
			return err
		}
		m.prefixes = append(m.prefixes, some...)
	}
	return nil
}

// takeAll is getAll from a snapshot that has the prefix, and so makes no request.
func (m *memo) takeAll(ctx context.Context, snapshot clientv3.KV, prefix keyspace.Map[[]byte]) error {
	found, err := prefix.List(ctx, snapshot)
	if err != nil {
		return err
	}
	m.add(prefix, found)
	m.prefixes = append(m.prefixes, prefix)
	return nil
}

func (m *memo) add(prefix keyspace.Map[[]byte], found map[string][]byte) {
	for name, value := range found {
		m.values[prefix.At(name)] = value
	}
}

func (m *memo) lacking(wanted []rawKey) (ranges []keyspace.Range) {
	for _, key := range slices.Compact(slices.Sorted(slices.Values(wanted))) {
		if m.values[key] == nil {
			ranges = append(ranges, key.Range())
		}
	}
	return ranges
}

// read allows for a slow link, because each value may have a megabyte.
func (m *memo) read(ctx context.Context, ranges []keyspace.Range) error {
	const perValue = 2 * time.Second
	root := keyspace.Map[[]byte]("/")
	var found map[string][]byte
	c := keyspace.NewCopy(root.Into(&found))
	c.Ranges, c.Timeout = ranges, keyspace.Timeout+time.Duration(len(ranges)-1)*perValue
	err := c.Load(ctx, m.KV)
	if half := len(ranges) / 2; half > 0 && errors.Is(err, errcode.TooLarge) {
		if err := m.read(ctx, ranges[:half]); err != nil {
			return err
		}
		return m.read(ctx, ranges[half:])
	}
	m.failure = cmp.Or(m.failure, err)
	m.add(root, found)
	return err
}
