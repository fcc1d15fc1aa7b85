package kvtest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// A session makes the requests of a seed, and writes down the responses. It numbers the leases itself.
type session struct {
	*rand.Rand
	t        *testing.T
	client   *clientv3.Client
	revision int64
	leases   []clientv3.LeaseID
	written  map[string]bool // by the request that is being made, because kvd also refuses duplicates in a branch that does not run
	lines    []string
}

func TestRandomRequestsGetTheResponsesOfKvd(t *testing.T) {
	conn := kvtest.New().Dial("a")
	defer conn.Close()
	memory, kvd := &session{t: t, client: conn.Client}, &session{t: t, client: storetest.Start(t).Client()}
	for seed := range uint64(2) {
		want, got := kvd.run(seed), memory.run(seed)
		for i := range want {
			require.Equal(t, want[i], got[i], "seed %d, line %d", seed, i)
		}
		require.Len(t, got, len(want))
	}
}

func (s *session) run(seed uint64) []string {
	s.Rand, s.lines = rand.New(rand.NewPCG(seed, 0)), nil
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	s.do(ctx, clientv3.OpGet("a"))
	first := s.revision + 1
	live := s.client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(first), clientv3.WithPrevKV())
	for range 200 {
		s.written = map[string]bool{}
		if s.IntN(10) == 0 {
			s.changeLease(ctx)
		} else {
			s.do(ctx, s.op(2))
		}
	}
	s.do(ctx, clientv3.OpPut("z", "the end"))
	s.readUntilEnd(live)
	s.readUntilEnd(s.client.Watch(ctx, "c", clientv3.WithFromKey(), clientv3.WithRev(first+s.Int64N(s.revision-first)), clientv3.WithFilterDelete()))
	return s.lines
}

func (s *session) notef(format string, values ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, values...))
}

func (s *session) key() string { return string(rune('a' + s.IntN(8))) }

func (s *session) pastRevision() int64 { return max(0, s.revision+2-s.Int64N(20)) }

func (s *session) lease() clientv3.LeaseID {
	if len(s.leases) == 0 {
		return 0
	}
	return s.leases[max(0, len(s.leases)-1-s.IntN(3))]
}

// some returns each option with a chance of one in four.
func (s *session) some(all ...clientv3.OpOption) (chosen []clientv3.OpOption) {
	for _, option := range all {
		if s.IntN(4) == 0 {
			chosen = append(chosen, option)
		}
	}
	return chosen
}

// claim reports whether the request has not written a key yet.
func (s *session) claim(keys ...string) bool {
	for _, key := range keys {
		if s.written[key] {
			return false
		}
		s.written[key] = true
	}
	return true
}

func (s *session) op(depth int) clientv3.Op {
	key := s.key()
	next, end := string(key[0]+1), string(key[0]+2)
	switch kind := s.IntN(10); {
	case kind < 3 && s.claim(key):
		return clientv3.OpPut(key, s.key(), s.some(clientv3.WithPrevKV(), []clientv3.OpOption{clientv3.WithLease(s.lease()), clientv3.WithIgnoreLease()}[s.IntN(2)])...)
	case kind == 3 && s.claim(key, next):
		return clientv3.OpDelete(key, s.some(clientv3.WithPrevKV(), clientv3.WithRange(end))...)
	case kind < 8 && depth > 0:
		return clientv3.OpTxn(s.conditions(), s.ops(depth-1), s.ops(depth-1))
	}
	span := []clientv3.OpOption{clientv3.WithRange(""), clientv3.WithRange(s.key()), clientv3.WithFromKey(), clientv3.WithFromKey()}[s.IntN(4)]
	return clientv3.OpGet(key, append(s.some(
		clientv3.WithLimit(s.Int64N(4)), clientv3.WithKeysOnly(), clientv3.WithCountOnly(), clientv3.WithSerializable(), clientv3.WithRev(s.pastRevision()),
		clientv3.WithMinModRev(s.pastRevision()), clientv3.WithMaxModRev(s.pastRevision()),
		clientv3.WithMinCreateRev(s.pastRevision()), clientv3.WithMaxCreateRev(s.pastRevision()),
		clientv3.WithSort(clientv3.SortTarget(s.IntN(5)), clientv3.SortOrder(1+s.IntN(2))),
	), span)...)
}

func (s *session) ops(depth int) (ops []clientv3.Op) {
	for range s.IntN(4) {
		ops = append(ops, s.op(depth))
	}
	return ops
}

func (s *session) conditions() (all []clientv3.Cmp) {
	for range s.IntN(3) {
		key, result := s.key(), []string{"=", "!=", "<", ">"}[s.IntN(4)]
		c := []clientv3.Cmp{
			clientv3.Compare(clientv3.Value(key), result, s.key()), clientv3.Compare(clientv3.Version(key), result, s.IntN(3)),
			clientv3.Compare(clientv3.ModRevision(key), result, s.pastRevision()), clientv3.Compare(clientv3.CreateRevision(key), result, s.pastRevision()),
			clientv3.Compare(clientv3.LeaseValue(key), []string{"=", "!="}[s.IntN(2)], s.lease()),
		}[s.IntN(5)]
		if s.IntN(3) == 0 {
			c = c.WithRange(s.key())
		}
		all = append(all, c)
	}
	return all
}

func (s *session) changeLease(ctx context.Context) {
	switch id, kind := s.lease(), s.IntN(4); {
	case id == 0 || kind < 2:
		granted, err := s.client.Grant(ctx, 3600)
		require.NoError(s.t, err)
		s.leases = append(s.leases, granted.ID)
	case kind == 2:
		_, err := s.client.Revoke(ctx, id)
		s.notef("revoke: %v", err)
	default:
		_, err := s.client.KeepAliveOnce(ctx, id)
		s.notef("keepalive: %v", err)
	}
}

func (s *session) do(ctx context.Context, op clientv3.Op) {
	response, err := s.client.Do(ctx, op)
	var header *pb.ResponseHeader
	switch {
	case err != nil:
		s.notef("%v", err)
		return
	case op.IsGet():
		header = response.Get().Header
		s.noteRange((*pb.RangeResponse)(response.Get()))
	case op.IsPut():
		header = response.Put().Header
		s.notef("put %s", s.describe(response.Put().PrevKv))
	case op.IsDelete():
		header = response.Del().Header
		s.notef("deleted %d %s", response.Del().Deleted, s.describe(response.Del().PrevKvs...))
	default:
		header = response.Txn().Header
		s.noteTxn((*pb.TxnResponse)(response.Txn()))
	}
	s.revision = header.Revision
	s.notef("revision %d", s.revision)
}

func (s *session) noteRange(r *pb.RangeResponse) {
	s.notef("range %d %t %s", r.Count, r.More, s.describe(r.Kvs...))
}

func (s *session) noteTxn(r *pb.TxnResponse) {
	s.notef("txn %t", r.Succeeded)
	for _, response := range r.Responses {
		switch r := response.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			s.noteRange(r.ResponseRange)
		case *pb.ResponseOp_ResponsePut:
			s.notef("put %s", s.describe(r.ResponsePut.PrevKv))
		case *pb.ResponseOp_ResponseDeleteRange:
			s.notef("deleted %d %s", r.ResponseDeleteRange.Deleted, s.describe(r.ResponseDeleteRange.PrevKvs...))
		case *pb.ResponseOp_ResponseTxn:
			s.noteTxn(r.ResponseTxn)
		}
	}
}

func (s *session) readUntilEnd(watch clientv3.WatchChan) {
	for response := range watch {
		for _, e := range response.Events {
			s.notef("event %v %s", e.Type, s.describe(e.Kv, e.PrevKv))
			if e.Kv.ModRevision == s.revision {
				return
			}
		}
	}
	s.t.Fatal("the watch has ended")
}

func (s *session) describe(kvs ...*mvccpb.KeyValue) (text string) {
	for _, kv := range kvs {
		lease := slices.Index(s.leases, clientv3.LeaseID(kv.GetLease()))
		text += fmt.Sprintf("[%s=%s %d %d %d %d]", kv.GetKey(), kv.GetValue(), kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion(), lease)
	}
	return text
}
