package server

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// The follower's index is too large to have twice, so it drops that before it loads the snapshot.
func TestStoreLargerThanTheMemoryQuota(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.MemoryQuota = 4 << 20 }, "a")
	a := g.members["a"]
	for i := range 12 {
		check(t, a.try(t, fmt.Sprint("key", i), 1<<20))
		check(t, a.Sync(t.Context()))
	}
	release := make(chan struct{})
	b := g.addLearner("b", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == installRoute {
			<-release
		}
		return true
	})
	check(t, b.call(t.Context(), func() { b.footprint.Store(b.Server.config.MemoryQuota) }))
	stream := b.Watches().NewStream()
	defer stream.Close()
	stream.Watch([]byte("key"), nil, 0, nil)
	close(release)
	g.ready("b")
	<-stream.Ready()
	for _, n := range []*node{a, b} {
		count := 0
		for v := range n.View().Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
			count += len(v.Value())
		}
		cached, misses := n.ValueCache()
		if count != 12<<20 || len(n.Alarms()) > 0 {
			t.Errorf("%s has %d bytes, and the alarms %v", n.config.Name, count, n.Alarms())
		}
		if n == a && (cached > 1<<20 || misses == 0) {
			t.Errorf("%d bytes are cached after %d misses", cached, misses)
		}
	}
}

func TestAFollowerReadsNoValuesForAnotherMembersClient(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.MemoryQuota = 4 << 20 }, "a", "b")
	a, b := g.members["a"], g.members["b"]
	for i := range 4 {
		check(t, a.try(t, fmt.Sprint("key", i), 1<<20))
		_, err := b.Read(t.Context())
		check(t, errors.Join(err, a.Sync(t.Context()), b.Sync(t.Context())))
	}
	_, before := b.ValueCache()
	all := &etcdserverpb.DeleteRangeRequest{Key: []byte("key"), RangeEnd: []byte("kez"), PrevKv: true}
	response, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{DeleteRange: all})
	check(t, err)
	_, err = b.Read(t.Context())
	check(t, err)
	_, after := b.ValueCache()
	if previous := response.(*etcdserverpb.DeleteRangeResponse).PrevKvs; len(previous) != 4 || after != before {
		t.Errorf("the client got %d values, and the other member read %d", len(previous), after-before)
	}
}

func TestWhatARenewalNeedsOutlastsTheLoadOfASnapshot(t *testing.T) {
	a := readyGroup(t, nil, "a").members["a"]
	check(t, a.call(t.Context(), func() { // in the loop, as reload is
		machine := a.current.Load()
		a.outgoing.Store(outgoingOf(machine))
		a.loading.Lock()
		a.current.Store(nil)
		served := make(chan bool, 1)
		go func() { served <- a.Auth() != nil && a.Leases() != nil && len(a.Members()) == 1 && a.Revision() > 0 }()
		select {
		case ok := <-served:
			if !ok {
				t.Error("a part of the state is missing")
			}
		case <-time.After(time.Minute):
			t.Error("a renewal would wait for the snapshot")
		}
		a.current.Store(machine)
		a.loading.Unlock()
		a.outgoing.Store(nil)
	}))
}

func TestKubernetesCompactsAFullStore(t *testing.T) {
	g := readyGroup(t, func(c *Config) { c.Quota = 3 << 20 }, "a")
	a := g.members["a"]
	g.wait("puts fail", func() bool { return errors.Is(a.try(t, "big", 1<<20), rpctypes.ErrGRPCNoSpace) })
	claim := func(key, value string) error {
		put := &etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}
		get := &etcdserverpb.RangeRequest{Key: put.Key}
		_, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Txn: &etcdserverpb.TxnRequest{
			Compare: []*etcdserverpb.Compare{{Key: put.Key, Target: etcdserverpb.Compare_VERSION}},
			Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}}},
			Failure: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: get}}},
		}})
		return err
	}
	for _, err := range []error{claim("other", "1"), claim("compact_rev_key", string(make([]byte, 999)))} {
		if !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
			t.Errorf("another write: %v", err)
		}
	}
	revision := a.View().Rev
	check(t, claim("compact_rev_key", strconv.FormatInt(revision, 10)))
	_, err := a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Compaction: &etcdserverpb.CompactionRequest{Revision: revision}})
	check(t, err)
	g.write(a, "again")
}
