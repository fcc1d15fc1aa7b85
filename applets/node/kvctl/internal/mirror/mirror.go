// Package mirror copies keys of one store to another and then every change, for as long as
// both can be reached. The copy has the same keys and values; revisions are its own.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/scan"
)

// A Mirror says what is copied, and where to.
type Mirror struct {
	From, To *clientv3.Client
	Prefix   string // of the keys
	Instead  string // what stands in its place in the copy
	Rev      int64  // begin with the changes of this revision; 0: with all keys
	MaxOps   int    // of a transaction
	// Skip, if it is set, names keys of the copy that must stay as they are.
	Skip Skipper

	copied atomic.Int64
}

// A Skipper chooses keys. Unlike a function, it leaves a Mirror comparable.
type Skipper interface {
	Skips(ctx context.Context, key string) (bool, error)
}

// Copied returns the number of changes so far.
func (m *Mirror) Copied() int64 { return m.copied.Load() }

// Run returns nil when ctx ends, and an error when a store refuses.
func (m *Mirror) Run(ctx context.Context) error {
	rev := m.Rev
	if rev <= 1 {
		last, err := m.copyAll(ctx)
		if err != nil {
			return err
		}
		rev = last + 1
	}
	changes := m.From.Watch(clientv3.WithRequireLeader(ctx), start(m.Prefix), clientv3.WithRange(clientv3.GetPrefixRangeEnd(m.Prefix)), clientv3.WithRev(rev))
	for response := range changes {
		if response.CompactRevision != 0 {
			return rpctypes.ErrCompacted
		}
		if err := response.Err(); err != nil {
			return err
		}
		if err := m.follow(ctx, response.Events); err != nil {
			return err
		}
	}
	if ctx.Err() == nil {
		return errors.New("cannot continue mirroring: the server closed the watch")
	}
	return nil
}

// copyAll copies the keys as they are at one revision, which it returns.
func (m *Mirror) copyAll(ctx context.Context) (rev int64, err error) {
	for part, err := range scan.Range(ctx, m.From, start(m.Prefix), clientv3.WithRange(clientv3.GetPrefixRangeEnd(m.Prefix))) {
		if err != nil {
			return 0, err
		}
		if part.Header != nil {
			rev = part.Header.Revision
		}
		ops := make([]clientv3.Op, 0, len(part.Kvs))
		for _, kv := range part.Kvs {
			ops = append(ops, clientv3.OpPut(m.rename(kv.Key), string(kv.Value)))
		}
		if err := m.commit(ctx, ops); err != nil {
			return 0, err
		}
	}
	return rev, nil
}

// follow repeats changes. Those of one revision go into one transaction, if it may be so
// large, and those of two never do: both may be about the same key.
func (m *Mirror) follow(ctx context.Context, events []*clientv3.Event) error {
	var ops []clientv3.Op
	for i, event := range events {
		switch event.GetType() {
		case mvccpb.Event_PUT:
			ops = append(ops, clientv3.OpPut(m.rename(event.Kv.Key), string(event.Kv.Value)))
		case mvccpb.Event_DELETE:
			ops = append(ops, clientv3.OpDelete(m.rename(event.Kv.Key)))
		default:
			return fmt.Errorf("cannot mirror an event of type %v", event.GetType())
		}
		if i+1 < len(events) && events[i+1].Kv.ModRevision == event.Kv.ModRevision {
			continue
		}
		if err := m.commit(ctx, ops); err != nil {
			return err
		}
		ops = nil
	}
	return nil
}

func (m *Mirror) withoutSkipped(ctx context.Context, ops []clientv3.Op) ([]clientv3.Op, error) {
	if m.Skip == nil {
		return ops, nil
	}
	var kept []clientv3.Op
	for _, op := range ops {
		skip, err := m.Skip.Skips(ctx, string(op.KeyBytes()))
		if err != nil {
			return nil, err
		}
		if !skip {
			kept = append(kept, op)
		}
	}
	return kept, nil
}

func (m *Mirror) commit(ctx context.Context, ops []clientv3.Op) error {
	ops, err := m.withoutSkipped(ctx, ops)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(ops, max(m.MaxOps, 1)) {
		if _, err := m.To.Txn(ctx).Then(some...).Commit(); err != nil {
			return err
		}
		m.copied.Add(int64(len(some)))
	}
	return nil
}

func (m *Mirror) rename(key []byte) string {
	return m.Instead + strings.TrimPrefix(string(key), m.Prefix)
}

// start and end are the range of a prefix; all keys when it is empty.
func start(prefix string) string {
	return cmp.Or(prefix, "\x00")
}
