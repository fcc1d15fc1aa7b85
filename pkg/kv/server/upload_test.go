package server

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// An upload may fail at any moment, also between two pages of the file.
func TestInterruptedSnapshotUploads(t *testing.T) {
	g := readyGroup(t, nil, "a", "b")
	a, b := g.members["a"], g.members["b"]
	g.write(a, "before")
	b.taking.Lock()
	defer b.taking.Unlock()
	m := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(a.ID()), To: new(b.ID()), Snapshot: &raftpb.Snapshot{}}
	for i := range 300 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*10*time.Microsecond)
		if _, err := a.uploadSnapshot(ctx, m); err == nil {
			t.Error("a member took two snapshots at once")
		}
		cancel()
	}
	g.write(a, "after")
}
