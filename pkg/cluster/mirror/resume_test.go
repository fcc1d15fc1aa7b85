package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
)

// A followed store has a range with more keys than a page.
type followed struct {
	*testing.T
	store *storetest.Store
}

func (f *followed) do(ops ...clientv3.Op) int64 {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 2*time.Minute)
	defer cancel()
	reply, err := f.store.Client().Txn(ctx).Then(ops...).Commit()
	if err != nil {
		f.Fatal(err)
	}
	return reply.Header.Revision
}

func (f *followed) compact() {
	f.Helper()
	f.do(clientv3.OpPut("other", ""))
	if _, err := f.store.Client().Compact(f.Context(), f.do(clientv3.OpPut("other", ""))); err != nil {
		f.Fatal(err)
	}
}

// catchUp runs one round of Follow, up to the store's current revision, and says whether it read everything.
func (f *followed) catchUp(mark *bookmark, keys map[string]string) (reloaded bool) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 2*time.Minute)
	defer cancel()
	follower := Follower{Load: func() (func(*mvccpb.KeyValue), func()) {
		clear(keys)
		return func(kv *mvccpb.KeyValue) { keys[string(kv.Key)] = string(kv.Value) }, func() { reloaded = true }
	}}
	client := f.store.Client()
	if err := follower.position(ctx, client, keyspace.Prefix("/"), mark); err != nil {
		f.Fatal(err)
	}
	want := map[string]string{}
	_, err := Read(ctx, client, keyspace.Prefix("/"), 0, func(kv *mvccpb.KeyValue) error {
		want[string(kv.Key)] = string(kv.Value)
		return nil
	})
	if err == nil && !maps.Equal(keys, want) {
		err = Watch(ctx, client, []keyspace.Range{keyspace.Prefix("/")}, mark.revision, func(events []*mvccpb.Event) bool {
			mark.advance(events)
			for _, event := range events {
				keys[string(event.Kv.Key)] = string(event.Kv.Value)
				if event.Type == mvccpb.DELETE {
					delete(keys, string(event.Kv.Key))
				}
			}
			return !maps.Equal(keys, want)
		})
	}
	if err != nil {
		f.Fatalf("the copy did not reach the store's state: %v", err)
	}
	return reloaded
}

func TestResume(t *testing.T) {
	f := &followed{T: t, store: storetest.Start(t)}
	var puts []clientv3.Op
	for i := range page + 10 {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("/", i), "first"))
	}
	for chunk := range slices.Chunk(puts, 100) {
		f.do(chunk...)
	}
	mark, keys := &bookmark{}, map[string]string{}
	expect := func(reload bool, what string, ops ...clientv3.Op) {
		t.Helper()
		for _, op := range ops {
			f.do(op)
		}
		if got := f.catchUp(mark, keys); got != reload {
			t.Errorf("%s: reloaded is %v", what, got)
		}
	}
	put, remove := clientv3.OpPut, clientv3.OpDelete
	expect(true, "the start")
	expect(false, "no change")
	expect(false, "changes", remove("/1"), put("/2", "second"), put("/new", ""))
	expect(false, "a deletion of the newest key", remove("/new"))
	expect(false, "after that", put("/3", "second"))
	f.compact()
	expect(false, "a compaction alone")
	f.do(remove("/4"))
	f.compact()
	expect(true, "a compacted deletion")
	f.do(put("/5", "second"))
	f.compact()
	expect(true, "a compacted put")

	for what, histories := range map[string][2][]clientv3.Op{
		"a lower revision":   {{put("/6", "lost")}, {}},
		"another value":      {{put("/7", "lost")}, {put("/7", "restored")}},
		"a lost deletion":    {{remove("/8")}, {put("other", "")}},
		"a put in its stead": {{remove("/9")}, {clientv3.OpTxn(nil, []clientv3.Op{remove("/9"), put("/10", "restored")}, nil)}},
	} {
		restore := f.store.Backup()
		expect(false, "a restart", histories[0]...)
		restore()
		expect(true, "a restore with "+what, histories[1]...)
	}
}
