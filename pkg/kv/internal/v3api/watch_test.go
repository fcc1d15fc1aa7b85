package v3api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// events returns what a channel of etcd's client yields, until there are n events.
func events(t *testing.T, c clientv3.WatchChan, n int) string {
	t.Helper()
	var out strings.Builder
	for n > 0 {
		resp, ok := <-c
		if !ok || resp.Err() != nil {
			t.Fatalf("after %q: %v", out.String(), resp.Err())
		}
		for _, e := range resp.Events {
			if e.Kv.ModRevision > resp.Header.Revision {
				t.Errorf("revision %d comes in a response of %d", e.Kv.ModRevision, resp.Header.Revision)
			}
			fmt.Fprintf(&out, "%v %s=%s@%d", e.Type, e.Kv.Key, e.Kv.Value, e.Kv.ModRevision)
			if e.PrevKv != nil {
				fmt.Fprintf(&out, " was %s", e.PrevKv.Value)
			}
			out.WriteString("\n")
			n--
		}
	}
	return out.String()
}

func TestWatch(t *testing.T) {
	_, client := start(t, Config{})
	put(t, client, "a", "1")
	ctx := t.Context()
	now := client.Watch(ctx, "a", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-now
	past := client.Watch(ctx, "a", clientv3.WithPrefix(), clientv3.WithRev(2))
	future := client.Watch(ctx, "a", clientv3.WithFromKey(), clientv3.WithRev(5))
	deletes := client.Watch(ctx, "a", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithFilterPut())
	put(t, client, "a", "2")
	put(t, client, "ab", "3")
	if _, err := client.Delete(ctx, "a", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	all := "PUT a=2@3\nPUT ab=3@4\nDELETE a=@5\nDELETE ab=@5\n"
	for name, test := range map[string]struct {
		c    clientv3.WatchChan
		n    int
		want string
	}{
		"now":     {now, 4, "PUT a=2@3 was 1\nPUT ab=3@4\nDELETE a=@5 was 2\nDELETE ab=@5 was 3\n"},
		"past":    {past, 5, "PUT a=1@2\n" + all},
		"future":  {future, 2, "DELETE a=@5\nDELETE ab=@5\n"},
		"deletes": {deletes, 2, "DELETE a=@5\nDELETE ab=@5\n"},
	} {
		if got := events(t, test.c, test.n); got != test.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, test.want)
		}
	}
	if _, err := client.Compact(ctx, 4); err != nil {
		t.Fatal(err)
	}
	resp := <-client.Watch(ctx, "a", clientv3.WithRev(3))
	if !errors.Is(resp.Err(), rpctypes.ErrCompacted) || resp.CompactRevision != 4 {
		t.Errorf("%+v", resp)
	}
}

// rawWatch is a stream without the client's own bookkeeping.
func rawWatch(t *testing.T, client *clientv3.Client) (send func(any), receive func() *etcdserverpb.WatchResponse) {
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	send = func(request any) {
		r := &etcdserverpb.WatchRequest{}
		switch request := request.(type) {
		case *etcdserverpb.WatchCreateRequest:
			r.RequestUnion = &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: request}
		case *etcdserverpb.WatchCancelRequest:
			r.RequestUnion = &etcdserverpb.WatchRequest_CancelRequest{CancelRequest: request}
		case *etcdserverpb.WatchProgressRequest:
			r.RequestUnion = &etcdserverpb.WatchRequest_ProgressRequest{ProgressRequest: request}
		}
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
	}
	return send, func() *etcdserverpb.WatchResponse {
		t.Helper()
		resp, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
}

func TestWatchIDs(t *testing.T) {
	_, client := start(t, Config{})
	send, receive := rawWatch(t, client)
	for _, test := range []struct {
		request *etcdserverpb.WatchCreateRequest
		id      int64
		reason  string
	}{
		{&etcdserverpb.WatchCreateRequest{Key: []byte("a")}, 0, ""},
		{&etcdserverpb.WatchCreateRequest{Key: []byte("a"), WatchId: 1}, 1, ""},
		{&etcdserverpb.WatchCreateRequest{Key: []byte("a")}, 2, ""},
		{&etcdserverpb.WatchCreateRequest{Key: []byte("a"), WatchId: 2}, -1, "mvcc: duplicate watch ID provided on the WatchStream"},
		{&etcdserverpb.WatchCreateRequest{Key: []byte("b"), RangeEnd: []byte("a")}, -1, "mvcc: watcher range is empty"},
		{&etcdserverpb.WatchCreateRequest{Key: []byte("a"), StartRevision: -1}, -1, "etcdserver: mvcc: required revision has been compacted"},
	} {
		send(test.request)
		if resp := receive(); !resp.Created || resp.WatchId != test.id || resp.CancelReason != test.reason || resp.Canceled != (test.reason != "") {
			t.Errorf("%v: %v", test.request, resp)
		}
	}
	send(&etcdserverpb.WatchCancelRequest{WatchId: 0})
	if resp := receive(); !resp.Canceled || resp.WatchId != 0 {
		t.Error(resp)
	}
	put(t, client, "a", "")
	got := map[int64]int{}
	for range 2 {
		resp := receive()
		got[resp.WatchId] += len(resp.Events)
	}
	if got[1] != 1 || got[2] != 1 {
		t.Errorf("events by watch: %v", got)
	}
}

// TestProgress asks how far watches are, also while one of them is still in the past: the
// answer has to come after all events up to its revision.
func TestProgress(t *testing.T) {
	_, client := start(t, Config{ProgressNotify: 50 * time.Millisecond})
	for range 25 {
		var ops []clientv3.Op
		for i := range 100 {
			ops = append(ops, clientv3.OpPut(fmt.Sprint("a", i), ""))
		}
		if _, err := client.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	send, receive := rawWatch(t, client)
	send(&etcdserverpb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("b"), StartRevision: 2})
	send(&etcdserverpb.WatchCreateRequest{Key: []byte("b")})
	last := put(t, client, "b", "").Header.Revision
	send(&etcdserverpb.WatchProgressRequest{})
	seen := 0
	for {
		resp := receive()
		if seen += len(resp.Events); resp.WatchId != -1 {
			continue
		}
		if seen < 2500 || resp.Header.Revision < last {
			t.Errorf("progress %d after %d events", resp.Header.Revision, seen)
		}
		break
	}
	idle := client.Watch(t.Context(), "idle", clientv3.WithProgressNotify())
	if resp := <-idle; !resp.IsProgressNotify() || resp.Header.Revision < last {
		t.Errorf("%+v", resp)
	}
}

func TestWatchFragments(t *testing.T) {
	_, client := start(t, Config{MaxRequestBytes: 300 << 10})
	ctx := t.Context()
	var ops []clientv3.Op
	for i := range 10 {
		ops = append(ops, clientv3.OpPut(fmt.Sprint("a", i), strings.Repeat("x", 29<<10)))
	}
	for range 4 {
		if _, err := client.Txn(ctx).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	send, receive := rawWatch(t, client)
	send(&etcdserverpb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("b"), StartRevision: 2, Fragment: true})
	receive()
	parts, seen := 0, 0
	for seen < 40 {
		resp := receive()
		parts, seen = parts+1, seen+len(resp.Events)
		if resp.Fragment != (seen < 40) {
			t.Errorf("the part with event %d says fragment %v", seen, resp.Fragment)
		}
	}
	if parts != 2 {
		t.Errorf("%d parts", parts)
	}
}

// TestSlowWatcher has a client that reads nothing. Writers and other watchers go on.
func TestSlowWatcher(t *testing.T) {
	_, client := start(t, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create := &etcdserverpb.WatchCreateRequest{Key: []byte("a")}
	if err := stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	fast := client.Watch(ctx, "a")
	value := strings.Repeat("x", 256<<10)
	for range 30 {
		put(t, client, "a", value)
	}
	events(t, fast, 30)
	for seen := 0; seen < 30; { // and the slow one misses nothing
		resp, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		seen += len(resp.Events)
	}
}
