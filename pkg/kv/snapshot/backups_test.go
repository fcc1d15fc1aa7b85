package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// randomRequest may be one that fails, which a replay has to get past.
func randomRequest(random *rand.Rand, rev int64) *etcdserverpb.InternalRaftRequest {
	put := func() *etcdserverpb.PutRequest {
		return &etcdserverpb.PutRequest{Key: fmt.Append(nil, "key", random.IntN(9)), Value: make([]byte, random.IntN(99)), Lease: random.Int64N(3)}
	}
	op := func() *etcdserverpb.RequestOp {
		return &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put()}}
	}
	requests := []*etcdserverpb.InternalRaftRequest{
		{Put: put()}, {Put: put()}, {Put: put()},
		{Txn: &etcdserverpb.TxnRequest{Success: []*etcdserverpb.RequestOp{op(), op()}}},
		{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: put().Key, RangeEnd: []byte("key7")}},
		{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 1 + random.Int64N(2), TTL: 9999}},
		{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: 1 + random.Int64N(4)}},
		{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: fmt.Sprint("u", random.IntN(6))}},
		{Compaction: &etcdserverpb.CompactionRequest{Revision: rev - random.Int64N(40)}},
	}
	return requests[random.IntN(len(requests))]
}

func TestRestoreEqualsTheStoreAtThatPoint(t *testing.T) {
	s := startShipping(t, 100*time.Millisecond, 0)
	random := rand.New(rand.NewPCG(1, 2))
	byRevision, byTime := map[int64]string{}, map[time.Time]string{}
	for i := range 200 {
		_, _ = s.member.Do(t.Context(), randomRequest(random, s.member.View().Rev)) // some fail
		byRevision[s.member.View().Rev] = stateOf(s.member)
		if i%50 == 25 {
			byTime[time.Now()] = stateOf(s.member)
			s.caughtUp()
		}
		if i == 100 {
			s.wait("there is a second snapshot", func() bool { return len(s.files("*/snapshot-*")) > 1 })
			s.stop()
			s.takeOver()
		}
	}
	s.stop() // which ships the rest
	if chains := s.files("2*"); len(chains) != 1 {
		t.Errorf("the second shipper did not continue the chain: %v", chains)
	}
	points := map[Point]string{{}: stateOf(s.member)}
	for rev := int64(2); rev < s.member.View().Rev; rev += 9 {
		points[Point{Revision: rev}] = byRevision[rev]
	}
	for at, state := range byTime {
		points[Point{Time: at}] = state
	}
	for point, want := range points {
		if got := s.restored(point); got != want {
			t.Errorf("at %+v the store was\n%s\nand is restored as\n%s", point, want, got)
		}
	}
}

func TestWatchersNoticeARestore(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("kept", 1)
	s.do(&etcdserverpb.InternalRaftRequest{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte("kept")}})
	s.caughtUp()
	config := server.Config{Dir: filepath.Join(t.TempDir(), "data")}
	reached, err := s.open().Restore(t.Context(), Point{Revision: 2}, Options{Member: config, Bump: 1000})
	require.NoError(t, err)
	member := quietMember(t, config)
	if v, _ := member.View().Get([]byte("kept"), 0); v == nil || reached.Revision != 2 || member.View().Rev != 1002 {
		t.Errorf("reached %+v, with\n%s", reached, stateOf(member))
	}
	if _, err := member.Watches().Wait(t.Context(), []byte("a"), nil, 4); !errors.Is(err, mvcc.ErrCompacted) {
		t.Errorf("a watcher that saw the deletion goes on: %v", err)
	}
	if _, err := s.open().Restore(t.Context(), Point{}, Options{Member: config}); err == nil || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("a restore over a data directory: %v", err)
	}
}

func TestDamagedObjectsAreNamed(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	for range 3 {
		s.put("secret-key", 10)
		s.caughtUp()
	}
	s.stop()
	logs := s.files("*/log-*")
	middle, snapshot := logs[len(logs)-2], s.files("*/snapshot-*")[0]
	other, err := os.ReadFile(logs[len(logs)-1])
	require.NoError(t, err)
	for name, row := range map[string]struct {
		path   string
		damage func([]byte) []byte // nil removes the object
	}{
		"missing log":        {middle, nil},
		"empty log":          {middle, func([]byte) []byte { return nil }},
		"truncated log":      {middle, func(b []byte) []byte { return b[:len(b)-1] }},
		"swapped log":        {middle, func([]byte) []byte { return other }},
		"altered log":        {middle, func(b []byte) []byte { b[len(b)-20] ^= 1; return b }},
		"truncated snapshot": {snapshot, func(b []byte) []byte { return b[:len(b)/2] }},
		"longer snapshot":    {snapshot, func(b []byte) []byte { return append(b, 0) }},
	} {
		intact, err := os.ReadFile(row.path)
		require.NoError(t, err)
		require.NoError(t, os.Remove(row.path))
		if row.damage != nil {
			require.NoError(t, os.WriteFile(row.path, row.damage(bytes.Clone(intact)), 0o600))
		}
		_, problems, err := s.open().Verify(t.Context())
		if err != nil || len(problems) != 1 || !strings.Contains(problems[0].Error(), filepath.Base(row.path)) {
			t.Errorf("%s: verify finds %v: %v", name, problems, err)
		}
		parent := t.TempDir()
		_, err = s.open().Restore(t.Context(), Point{}, Options{Member: server.Config{Dir: filepath.Join(parent, "data")}})
		if left, _ := os.ReadDir(parent); err == nil || !strings.Contains(err.Error(), filepath.Base(row.path)) || len(left) > 0 {
			t.Errorf("%s: restore leaves %v: %v", name, left, err)
		}
		require.NoError(t, os.WriteFile(row.path, intact, 0o600))
	}
	if count, problems, err := s.open().Verify(t.Context()); count != len(logs)+1 || len(problems) > 0 || err != nil {
		t.Errorf("%d intact objects have %v: %v", count, problems, err)
	}
	keyless, err := OpenBackups(s.dir, nil)
	require.NoError(t, err)
	if _, _, err := keyless.Verify(t.Context()); err == nil || !strings.Contains(err.Error(), "--identity") {
		t.Errorf("without the key: %v", err)
	}
}

func TestAbsentTargetHoldsUpNoWrite(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.away.Store(true)
	s.put("small", 1)
	s.wait("the status has the failure", func() bool {
		status := s.shipper.Status()
		return strings.Contains(status.Problem, "connection refused") && status.Lag > 0 && status.Revision == 1
	})
	s.away.Store(false)
	s.caughtUp()
	if len(s.files("2*")) != 1 {
		t.Error("a short outage started a new chain")
	}
	s.away.Store(true)
	for range 6 { // more than the tail holds
		s.put("large", 1<<20)
	}
	refusals := s.refusals.Load()
	s.wait("an upload that has read the dropped entries has failed", func() bool { return s.refusals.Load() > refusals })
	s.away.Store(false)
	s.caughtUp()
	if ranges, err := s.open().List(t.Context()); err != nil || len(ranges) != 2 || ranges[0].To.Revision != 2 {
		t.Errorf("the ranges are %+v: %v", ranges, err)
	}
	if got, want := s.restored(Point{}), stateOf(s.member); got != want {
		t.Errorf("restored as\n%s\nwant\n%s", got, want)
	}
}

func TestRetentionLeavesARestorableBackup(t *testing.T) {
	s := startShipping(t, 20*time.Millisecond, time.Nanosecond)
	first := s.files("*/snapshot-*")[0]
	foreign := filepath.Join(filepath.Dir(first), "notes.txt")
	require.NoError(t, os.WriteFile(foreign, nil, 0o600))
	s.wait("the first snapshot expires", func() bool {
		s.put("key", 1)
		_, err := os.Stat(first)
		return os.IsNotExist(err)
	})
	s.stop()
	if _, err := os.Stat(foreign); err != nil {
		t.Error(err)
	}
	if got, want := s.restored(Point{}), stateOf(s.member); got != want {
		t.Errorf("restored as\n%s\nwant\n%s", got, want)
	}
}

// A store that has lost its disk starts again empty, with the same cluster ID and target.
func TestEmptySuccessorLeavesTheBackupsAlone(t *testing.T) {
	s := startShipping(t, 20*time.Millisecond, time.Nanosecond)
	s.put("precious", 1)
	s.stop()
	lost, want := s.member, stateOf(s.member)
	s.member = quietMember(t, server.Config{Dir: t.TempDir(), KeepTail: true})
	if s.member.ClusterID() != lost.ClusterID() {
		t.Fatal("the successor has another cluster ID")
	}
	s.takeOver()
	s.caughtUp()
	first := s.files(fmt.Sprintf("*-%016x/snapshot-*", s.member.StoreID()))[0]
	s.wait("the successor prunes", func() bool {
		s.put("other", 1)
		_, err := os.Stat(first)
		return os.IsNotExist(err)
	})
	s.stop()
	_, err := s.open().Restore(t.Context(), Point{}, Options{Member: server.Config{Dir: filepath.Join(t.TempDir(), "data")}})
	if err == nil || !strings.Contains(err.Error(), "--store-id") {
		t.Errorf("a restore that does not name the store: %v", err)
	}
	if got := s.restored(Point{Store: lost.StoreID()}); got != want {
		t.Errorf("restored as\n%s\nwant\n%s", got, want)
	}
}

func TestSecondRestoreGoesBeyondTheFirst(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	s.put("key", 1)
	s.stop()
	for _, want := range []int64{1002, 2002} {
		config := server.Config{Dir: filepath.Join(t.TempDir(), "data"), KeepTail: true}
		restored, err := s.open().Restore(t.Context(), Point{Revision: 2}, Options{Member: config, Bump: 1000})
		if err != nil || restored.Continues != want {
			t.Fatalf("restored %+v, want to continue at %d: %v", restored, want, err)
		}
		s.member = quietMember(t, config)
		s.takeOver()
		s.caughtUp()
		s.stop()
	}
}

func TestEmptiedTargetGetsANewSnapshot(t *testing.T) {
	s := startShipping(t, time.Hour, 0)
	require.NoError(t, os.Remove(s.files("*/snapshot-*")[0]))
	s.wait("there is a snapshot again", func() bool { return len(s.files("*/snapshot-*")) == 1 })
}
