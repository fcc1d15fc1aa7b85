package server

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// The sender has read further parts when one is refused.
func TestNoPartFollowsARefusedOne(t *testing.T) {
	g := readyGroup(t, nil, "a")
	fill(t, g.members["a"], 12)
	var refused atomic.Pointer[string] // the ID of that transfer
	b := g.addLearner("b", func(w http.ResponseWriter, r *http.Request) bool {
		id, offset := r.URL.Query().Get("id"), r.URL.Query().Get("offset")
		if first := refused.Load(); first != nil && *first == id {
			t.Errorf("%s follows the refusal", r.URL)
		}
		if offset != strconv.Itoa(partBytes) || refused.Load() != nil {
			return true
		}
		refused.Store(&id)
		_, _ = io.Copy(io.Discard, r.Body) // or the connection may break, and the part comes again
		peer.Refuse(w, errUnknownTransfer)
		return false
	})
	g.wait("b catches up", func() bool { return b.has("bigl") })
	require.NotNil(t, refused.Load())
}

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
