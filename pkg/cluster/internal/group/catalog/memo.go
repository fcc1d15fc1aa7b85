package catalog

import (
	"cmp"
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
)

// A memo reads documents and parts only once. Their keys are digests of their values, so they never go stale.
type memo struct {
	clientv3.KV
	values   map[string][]byte
	prefixes []string // whose keys have been read
	failure  error    // the first
}

func newMemo(store clientv3.KV) *memo { return &memo{KV: store, values: map[string][]byte{}} }

// get returns nil for a key that does not exist.
func (m *memo) get(ctx context.Context, key string) ([]byte, error) {
	if value := m.values[key]; value != nil {
		return value, nil
	}
	err := m.read(ctx, clientv3.OpGet(key))
	return m.values[key], err
}

// getAll reads the keys below a prefix in one request.
func (m *memo) getAll(ctx context.Context, prefix string) error {
	if slices.Contains(m.prefixes, prefix) {
		return nil
	}
	if err := m.read(ctx, clientv3.OpGet(prefix, clientv3.WithPrefix())); err != nil {
		return err
	}
	m.prefixes = append(m.prefixes, prefix)
	return nil
}

func (m *memo) read(ctx context.Context, op clientv3.Op) error {
	reply, err := keys.Commit(ctx, m.KV, nil, op)
	if err != nil {
		m.failure = cmp.Or(m.failure, err)
		return err
	}
	for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
		m.values[string(kv.Key)] = kv.Value
	}
	return nil
}
