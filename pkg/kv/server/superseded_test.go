package server

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestSupersededCopyDoesNotVote moves a member while it is off, as a clone of its disk does. The
// original returns when the clone cannot be reached, and must not complete a quorum.
func TestSupersededCopyDoesNotVote(t *testing.T) {
	g := readyGroup(t, nil, "a", "b", "c")
	a, original := g.members["a"], g.members["c"]
	g.kill("c")
	moved := []string{g.address()}
	g.wait("the member has moved", func() bool { return a.UpdateMember(t.Context(), original.ID(), moved) == nil })
	g.kill("b")

	original = g.start(original.config)
	g.wait("the original has called", func() bool { return original.network.Connected(a.ID()) > 0 })
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	put := &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("split")}}
	if _, err := a.Do(ctx, put); err == nil || a.network.Connected(original.ID()) > 0 {
		t.Fatalf("the original takes part; the write ended with %v", err)
	}

	g.kill("c")
	clone := original.config
	clone.PeerURLs = moved
	g.write(g.start(clone), "whole")
}

func TestMemberRestartedElsewhereIsFound(t *testing.T) {
	g := readyGroup(t, nil, "a", "b", "c")
	config := g.members["c"].config
	g.kill("c")
	g.write(g.members["a"], "missed")
	g.kill("b")
	config.PeerURLs = []string{g.address()}
	g.write(g.start(config), "found")
}
