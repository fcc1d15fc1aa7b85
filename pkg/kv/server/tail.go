package server

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// newTail returns nil unless the member is backed up.
func newTail(config Config) *tail.Tail {
	const most = 64 << 20
	switch {
	case !config.KeepTail:
		return nil
	case config.MemoryQuota < 0:
		return tail.New(most)
	}
	return tail.New(int(min(most, config.MemoryQuota/4)))
}

// Tail returns the newest applied entries, for backups. It is nil without Config.KeepTail.
func (s *Server) Tail() *tail.Tail { return s.tail }

// record adds an entry that has just been applied to the tail.
func (s *Server) record(e *raftpb.Entry, now time.Time) {
	if s.tail == nil {
		return
	}
	entry := tail.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Time: now, Revision: s.machine().Store.Revision()}
	if e.GetType() == raftpb.EntryNormal { // a restored store has new members
		entry.Data = e.Data
	}
	s.tail.Append(entry)
}

// StoreID names the history of this store in its backups, or is 0 before the cluster has a founding.
// The cluster ID alone would not do: a store that starts again empty has the same one.
func (s *Server) StoreID() uint64 {
	founding := s.Cluster().Agreement.Founding.ID
	if founding == 0 {
		return 0
	}
	return cluster.ID([]uint64{s.ClusterID(), founding})
}

// DiskLow reports whether the member's disk is nearly full.
func (s *Server) DiskLow() bool { return s.diskLow.Load() }
