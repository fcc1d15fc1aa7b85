package server

import (
	"encoding/binary"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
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
	if s.tail == nil || s.inDoubt.Load() {
		return
	}
	s.tail.Append(withData(tail.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Time: now, Revision: s.machine().Store.Revision()}, e))
}

// labelling is the loop's part about the tail's labels in the database. With those, and the entries
// that the log keeps, a member that restarts can continue its chain of backups.
type labelling struct {
	labels []uint64 // the keys of the records, ascending: each is the index of its last entry
	stale  []uint64 // and of those that are about another cluster's log
}

// takeBatch returns what the next flush writes.
func (s *Server) takeBatch() *backend.Batch {
	batch := s.machine().TakeBatch()
	key := func(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }
	for _, index := range s.stale {
		batch.Delete(backend.Labels, key(index))
	}
	s.stale = nil
	for len(s.labels) > 0 && (s.tail == nil || s.labels[0] < s.tail.Oldest()) {
		batch.Delete(backend.Labels, key(s.labels[0]))
		s.labels = s.labels[1:]
	}
	if s.tail == nil {
		return batch
	}
	var labelled uint64
	if n := len(s.labels); n > 0 {
		labelled = s.labels[n-1]
	}
	if data, last := s.tail.Labels(labelled); data != nil {
		batch.Put(backend.Labels, key(last), append(key(s.ClusterID()), data...))
		s.labels = append(s.labels, last)
	}
	return batch
}

// firstLabelled returns the first entry that loadLabels may put into the tail, or stored.
func (s *Server) firstLabelled(stored uint64) uint64 {
	first := stored
	if s.tail == nil {
		return first
	}
	_ = s.backend.Each(backend.Labels, func(_, value []byte) error { // loadLabels reports a failure
		if labels := tail.ParseLabels(value[min(8, len(value)):]); len(labels) > 0 {
			first = min(first, labels[0].Index)
		}
		return nil
	})
	return first
}

// loadLabels puts those entries of the log into the tail that the database has applied and labelled.
func (s *Server) loadLabels(entries []*raftpb.Entry) error {
	s.labels = nil
	var foreign bool // labels of another cluster, which a restore has left
	err := s.backend.Each(backend.Labels, func(key, value []byte) error {
		if len(key) != 8 || len(value) < 8 {
			return nil
		}
		s.labels = append(s.labels, binary.BigEndian.Uint64(key))
		foreign = foreign || binary.BigEndian.Uint64(value) != s.ClusterID()
		if s.tail == nil || len(entries) == 0 || foreign {
			return nil
		}
		for _, label := range tail.ParseLabels(value[8:]) {
			at := label.Index - entries[0].GetIndex() // wraps around for one that the log has released
			if at < uint64(len(entries)) && entries[at].GetTerm() == label.Term {
				s.tail.Append(withData(label, entries[at]))
			}
		}
		return nil
	})
	s.stale = nil
	if foreign {
		s.stale, s.labels = s.labels, nil
	}
	return err
}

func withData(label tail.Entry, e *raftpb.Entry) tail.Entry {
	if e.GetType() == raftpb.EntryNormal { // a restored store has new members
		label.Data = e.Data
	}
	return label
}

// keepUnshipped has the log keep what the tail has, unless the space is needed.
func (s *Server) keepUnshipped() {
	if s.tail == nil || s.diskLow.Load() {
		s.log.Keep(0)
		return
	}
	s.log.Keep(s.tail.Oldest())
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
