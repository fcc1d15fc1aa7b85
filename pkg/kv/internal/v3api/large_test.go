package v3api

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
)

func TestEncodersMatchTheirMessages(t *testing.T) {
	var versions []*mvcc.Version
	var events []event
	for i, size := range []int{0, 1, 127, 128, 4000, 4096, 70000, 0} {
		data := bytes.Repeat([]byte{byte(i)}, size)
		v := mvcc.NewVersion(append(data, 'k'), data, 2, int64(size), 0, int64(i), int64(-i))
		versions = append(versions, v)
		events = append(events, event{v: v}, event{versions[0], v})
	}
	header, found := &etcdserverpb.ResponseHeader{Revision: 9, MemberId: 1 << 63}, apply.Found{Versions: versions, More: true, Count: 99}
	for _, e := range []interface {
		rpc.Encoder
		Message() proto.Message
	}{
		&rangeResponse{header, found, false}, &rangeResponse{header, found, true},
		rangePart{&rangeResponse{Found: found}}, &watchResponse{header, -7, true, events},
	} {
		var out bytes.Buffer
		w, got := bufio.NewWriter(&out), e.Message().ProtoReflect().New().Interface()
		if err := errors.Join(e.Encode(w), w.Flush(), proto.Unmarshal(out.Bytes(), got)); err != nil || out.Len() != e.Size() || !proto.Equal(got, e.Message()) {
			t.Errorf("%T wrote %d of %d bytes, or others: %v", e, out.Len(), e.Size(), err)
		}
	}
}

func TestTxnThatReadsTooMuch(t *testing.T) {
	s, client := start(t, Config{})
	value := strings.Repeat("v", 1<<20)
	rev := put(t, client, "k", value).Header.Revision
	reads := func(n int) []clientv3.Op {
		return slices.Repeat([]clientv3.Op{clientv3.OpTxn(nil, slices.Repeat([]clientv3.Op{clientv3.OpGet("k")}, n), nil)}, n)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, ops := range [][]clientv3.Op{reads(60), append(reads(60), clientv3.OpPut("a", "b"))} {
		if _, err := client.Txn(t.Context()).Then(ops...).Commit(); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("3,600 MiB: %v", err)
		}
	}
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 64<<20 || s.View().Rev != rev {
		t.Errorf("the refusals allocated %d MiB and led to revision %d", (after.TotalAlloc-before.TotalAlloc)>>20, s.View().Rev)
	}
	nested := slices.Repeat([]clientv3.Op{clientv3.OpTxn(nil, reads(30), nil)}, 30)
	if _, err := client.Txn(t.Context()).Then(nested...).Commit(); !errors.Is(err, rpctypes.ErrTooManyOps) {
		t.Errorf("27,000 operations: %v", err)
	}
	response, err := client.Txn(t.Context()).Then(reads(3)...).Commit()
	if err != nil || string(response.Responses[2].GetResponseTxn().Responses[2].GetResponseRange().Kvs[0].Value) != value {
		t.Errorf("9 MiB: %v", err)
	}
}

func TestResponseBudget(t *testing.T) {
	a := &api{responses: semaphore.NewWeighted(responseBudget), timeout: time.Minute}
	first, end := context.WithCancel(t.Context())
	if err := errors.Join(a.reserve(first, 1<<40), a.reserve(t.Context(), 1<<40), a.reserve(t.Context(), smallResponse)); err != nil {
		t.Error(err)
	}
	impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := a.reserve(impatient, 1<<20); !errors.Is(err, rpctypes.ErrGRPCRequestTooManyRequests) {
		t.Errorf("over the budget: %v", err)
	}
	end()
	if err := a.reserve(t.Context(), 1<<20); err != nil {
		t.Errorf("after a call has ended: %v", err)
	}
}

func TestConcurrentGrantsKeepARoleSmall(t *testing.T) {
	s, client := start(t, Config{})
	if _, err := client.RoleAdd(t.Context(), "r"); err != nil {
		t.Fatal(err)
	}
	var grants sync.WaitGroup
	for i := range 20 {
		grants.Go(func() {
			_, err := client.RoleGrantPermission(t.Context(), "r", fmt.Sprint(i, strings.Repeat("k", 500_000)), "", 0)
			if err != nil && status.Code(err) != codes.InvalidArgument {
				t.Error(err)
			}
		})
	}
	grants.Wait()
	if n := len(s.Auth().View().Role("r").KeyPermission); n != 4 {
		t.Errorf("the role has %d permissions of 500 KB", n)
	}
}

func TestWatchersOfAStreamAreBounded(t *testing.T) {
	_, client := start(t, Config{})
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	create := &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{Key: make([]byte, 1<<20)}}
	for i := range 32 {
		if err := stream.Send(&etcdserverpb.WatchRequest{RequestUnion: create}); err != nil {
			t.Fatal(err)
		}
		if r, err := stream.Recv(); err != nil || r.Canceled != (i == 31) {
			t.Fatalf("watcher %d: %v, %v", i, r, err)
		}
	}
}
