package catalog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A memo reads documents and definitions only once. Their keys are digests of their values, so they never go stale.
type memo struct {
	clientv3.KV
	values   map[string][]byte
	listed   map[string]bool // keys that the store has had, without their values
	prefixes []string        // whose keys have been read
	failure  error           // the first
}

func newMemo(store clientv3.KV) *memo {
	return &memo{KV: store, values: map[string][]byte{}, listed: map[string]bool{}}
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

// list notes the keys below a prefix while something else is read, and so takes no round trip of its own.
// After a failure no key is listed.
func (m *memo) list(ctx context.Context, prefix string) (wait func()) {
	var lister sync.WaitGroup
	var found []*mvccpb.KeyValue
	lister.Go(func() {
		reply, err := keys.Commit(ctx, m.KV, nil, clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly()))
		if err == nil {
			found = reply.Responses[0].GetResponseRange().Kvs
		}
	})
	return func() {
		lister.Wait()
		for _, kv := range found {
			m.listed[string(kv.Key)] = true
		}
	}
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
