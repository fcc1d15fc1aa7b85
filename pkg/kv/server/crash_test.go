package server

import (
	"net/http"
	"os"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// crashCopy returns a copy of a member's files as a power cut would leave them now.
func crashCopy(t *testing.T, s *Server) string {
	dir := t.TempDir()
	var err error
	for copied := false; !copied; {
		check(t, s.call(t.Context(), func() {
			copied = !s.flushing
			if copied {
				check(t, os.RemoveAll(dir))
				err = os.CopyFS(dir, os.DirFS(s.config.Dir))
			}
		}))
		copied = copied && !os.IsNotExist(err) // a spare segment may have been renamed meanwhile
	}
	check(t, err)
	return dir
}

// etcd lost revisions when it crashed during the compaction of a deletion (its issue 17780).
func TestRevisionSurvivesACrashDuringCompaction(t *testing.T) {
	s := start(t, t.TempDir())
	put(t, s, "a", "1")
	for _, r := range []*etcdserverpb.InternalRaftRequest{
		{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte("a")}},
		{Compaction: &etcdserverpb.CompactionRequest{Revision: 3}},
	} {
		_, err := s.Do(t.Context(), r)
		check(t, err)
	}
	unflushed := crashCopy(t, s)
	check(t, s.Sync(t.Context()))
	for _, dir := range []string{unflushed, crashCopy(t, s)} {
		if rev := put(t, start(t, dir), "b", "1").Header.Revision; rev != 4 {
			t.Errorf("the next write has revision %d, want 4", rev)
		}
	}
}

func TestReceiverRestartsBeforeItInstallsASnapshot(t *testing.T) {
	g := readyGroup(t, nil, "a")
	fill(t, g.members["a"], 3)
	received := make(chan struct{})
	var once sync.Once
	b := g.addLearner("b", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == installRoute {
			once.Do(func() { close(received) })
			panic(http.ErrAbortHandler)
		}
		return true
	})
	<-received
	g.kill("b")
	check(t, os.WriteFile(b.file("db.received"), []byte("half a file"), 0o600))
	b = g.start(b.config)
	g.wait("b catches up", func() bool { return b.has("bigc") })
}

func TestNoRenewalAfterARevocation(t *testing.T) {
	s := start(t, t.TempDir())
	for id := int64(1); id <= 30; id++ {
		_, err := s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: id, TTL: 600}})
		check(t, err)
		revoked := make(chan struct{})
		go func() {
			defer close(revoked)
			if _, err := s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: id}}); err != nil {
				t.Error(err)
			}
		}()
		for wasRevoked := false; !wasRevoked; {
			wasRevoked = closed(revoked)
			ttls, err := s.RenewAll(t.Context(), []int64{id})
			if err != nil || wasRevoked && ttls[0] != 0 {
				t.Fatalf("a revoked lease is renewed for %v: %v", ttls, err)
			}
		}
	}
}
