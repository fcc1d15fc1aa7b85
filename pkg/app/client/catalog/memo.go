package catalog

import (
	"cmp"
	"context"
	"errors"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A memo reads documents and definitions only once. Their keys are digests of their values, so they never go stale.
type memo struct {
	clientv3.KV
	values   map[string][]byte
	prefixes []string // whose keys have been read
	failure  error    // the first
}

func newMemo(store clientv3.KV) *memo {
	return &memo{KV: store, values: map[string][]byte{}}
}

// maxOps is below the store's limit for a transaction.
const maxOps = 100

// get returns nil for a key that does not exist.
func (m *memo) get(ctx context.Context, key string) ([]byte, error) {
	err := m.getEach(ctx, key)
	return m.values[key], err
}

// getEach reads the wanted keys that it lacks, many in one request.
func (m *memo) getEach(ctx context.Context, wanted ...string) error {
	for some := range slices.Chunk(m.readsOf(wanted), maxOps) {
		if err := m.read(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// getAll reads the keys below a prefix, and a few others, in one request.
func (m *memo) getAll(ctx context.Context, prefix string, others ...string) error {
	if slices.Contains(m.prefixes, prefix) {
		return m.getEach(ctx, others...)
	}
	if err := m.read(ctx, append(m.readsOf(others), clientv3.OpGet(prefix, clientv3.WithPrefix()))); err != nil {
		return err
	}
	m.prefixes = append(m.prefixes, prefix)
	return nil
}

// takeAll is getAll from a snapshot that has the prefix, and so makes no request.
func (m *memo) takeAll(ctx context.Context, snapshot clientv3.KV, prefix string) error {
	reply, err := snapshot.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for _, kv := range reply.Kvs {
		m.values[string(kv.Key)] = kv.Value
	}
	m.prefixes = append(m.prefixes, prefix)
	return nil
}

func (m *memo) readsOf(wanted []string) (ops []clientv3.Op) {
	for _, key := range slices.Compact(slices.Sorted(slices.Values(wanted))) {
		if m.values[key] == nil {
			ops = append(ops, clientv3.OpGet(key))
		}
	}
	return ops
}

func (m *memo) read(ctx context.Context, ops []clientv3.Op) error {
	reply, err := keys.ReadLarge(ctx, m.KV, ops...)
	if half := len(ops) / 2; half > 0 && errors.Is(err, errcode.TooLarge) {
		if err := m.read(ctx, ops[:half]); err != nil {
			return err
		}
		return m.read(ctx, ops[half:])
	}
	if err != nil {
		m.failure = cmp.Or(m.failure, err)
		return err
	}
	for _, response := range reply.Responses {
		for _, kv := range response.GetResponseRange().Kvs {
			m.values[string(kv.Key)] = kv.Value
		}
	}
	return nil
}
