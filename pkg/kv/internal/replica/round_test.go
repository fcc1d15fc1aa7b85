package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestWhatIsAppliedBeforeTheSync(t *testing.T) {
	hard := func(term, vote, commit uint64) *raftpb.HardState {
		return &raftpb.HardState{Term: &term, Vote: &vote, Commit: &commit}
	}
	for _, c := range []struct {
		name   string
		change func(*raft.Ready)
		want   bool
	}{
		{"entries of an earlier round", func(*raft.Ready) {}, true},
		{"the same hard state", func(r *raft.Ready) { r.HardState = nil }, true},
		{"nothing to apply", func(r *raft.Ready) { r.CommittedEntries = nil }, false},
		{"nothing to write", func(r *raft.Ready) { r.Entries = nil }, false},
		{"an entry that is not on disk", func(r *raft.Ready) { r.CommittedEntries = append(r.CommittedEntries, r.Entries...) }, false},
		{"a change of the members", func(r *raft.Ready) { r.CommittedEntries[0].Type = raftpb.EntryConfChangeV2.Enum() }, false},
		{"a new term", func(r *raft.Ready) { r.HardState = hard(3, 1, 5) }, false},
		{"a new vote", func(r *raft.Ready) { r.HardState = hard(2, 2, 5) }, false},
		{"a snapshot", func(r *raft.Ready) {
			r.Snapshot = &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(4))}}
		}, false},
	} {
		ready := &raft.Ready{
			HardState:        hard(2, 1, 5),
			CommittedEntries: []*raftpb.Entry{{Index: new(uint64(5))}},
			Entries:          []*raftpb.Entry{{Index: new(uint64(6))}},
		}
		c.change(ready)
		require.Equal(t, c.want, appliesFirst(ready, hard(2, 1, 4)), c.name)
	}
}

// The disk fails at the next sync, so whatever happens has not waited for that sync.
func TestFollowerAppliesBeforeItsSyncAndAcknowledgesAfter(t *testing.T) {
	c := newCluster(t, 1, 3)
	leader, follower := c.members[1], c.members[2]
	require.NoError(t, leader.replica.Campaign())
	c.run(leader)
	c.cut[3] = true
	for len(c.network) > 0 {
		c.deliver()
	}
	require.True(t, c.propose("first"))
	for c.chosen[c.last] != "first" {
		c.deliver()
	}
	require.True(t, c.propose("second"))
	require.NotContains(t, follower.applied, "first")

	for _, m := range c.network {
		if m.GetTo() == follower.id {
			require.NoError(t, follower.replica.Step(m))
		}
	}
	c.network, follower.disk.PowerFails = nil, true
	c.run(follower)
	require.True(t, follower.down, "it has tried to sync")
	require.Contains(t, follower.applied, "first")
	require.Empty(t, c.network)
}
