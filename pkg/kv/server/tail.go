package server

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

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

// DiskLow reports whether the member's disk is nearly full.
func (s *Server) DiskLow() bool { return s.diskLow.Load() }
