package server

import (
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/watch"
)

func TestDeletionAtTheCompactionSurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	put(t, s, "a", "1")
	put(t, s, "b", "1")
	for _, r := range []*etcdserverpb.InternalRaftRequest{
		{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte("a")}},
		{Compaction: &etcdserverpb.CompactionRequest{Revision: 4}},
	} {
		_, err := s.Do(t.Context(), r)
		check(t, err)
	}
	put(t, s, "c", "1")
	check(t, s.Stop())
	c, err := start(t, dir).Watches().Wait(t.Context(), []byte("a"), nil, 4)
	check(t, err)
	if first := c.Versions[0]; !first.Deleted() || first.Mod != 4 {
		t.Errorf("the first event is of %q at revision %d", first.Key(), first.Mod)
	}
}

// A follower that was paused gets writes and their compaction in one batch.
func TestCompactionInTheSameBatchSparesWatchers(t *testing.T) {
	s := start(t, t.TempDir())
	<-s.Ready()
	stream := s.Watches().NewStream()
	defer stream.Close()
	stream.Watch([]byte("job"), []byte("joc"), 0, nil)
	stream.Watch([]byte("quiet"), nil, 0, nil)
	write := &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("job")}}
	var batch []*raftpb.Entry
	for _, r := range []*etcdserverpb.InternalRaftRequest{write, write, write, {Compaction: &etcdserverpb.CompactionRequest{Revision: 4}}} {
		data, err := proto.Marshal(r)
		check(t, err)
		batch = append(batch, &raftpb.Entry{Data: data})
	}
	var err error
	check(t, s.call(t.Context(), func() {
		for _, e := range batch {
			e.Index, e.Term = new(s.index), new(s.term)
		}
		err = s.applyAll(batch)
	}))
	check(t, err)
	s.Watches().Publish()
	events := 0
	_, err = stream.Serve(func(_ *watch.Watcher, c *watch.Changes) error {
		if c.Compacted != 0 {
			t.Error("a watcher was cancelled")
		}
		events += len(c.Versions)
		return nil
	})
	if err != nil || events != 3 {
		t.Errorf("%d events, want 3: %v", events, err)
	}
}
