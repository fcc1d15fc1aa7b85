package server

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/watch"
	"github.com/corebox-os/corebox/pkg/kv/quota"
)

// A Status is how the member stands now.
type Status struct {
	Leader                   uint64
	Term, Committed, Applied uint64
	DBSize, DBInUse, Quota   int64 // bytes
	IsLearner                bool
	Errors                   []string // what is wrong: no leader, and the alarms
}

// Status returns how the member stands.
func (s *Server) Status() Status {
	status := Status{
		Leader: s.Leader(), Term: s.raftTerm.Load(), Committed: s.committed.Load(), Applied: s.Applied(), Quota: s.config.Quota,
	}
	status.DBSize, status.DBInUse = s.backend.Size()
	status.IsLearner = s.Cluster().Member(s.ID()).GetIsLearner()
	if status.Leader == 0 {
		status.Errors = append(status.Errors, "etcdserver: no leader")
	}
	if s.diskLow.Load() {
		status.Errors = append(status.Errors, diskLowText)
	}
	for _, alarm := range s.Alarms() {
		status.Errors = append(status.Errors, alarm.String())
	}
	return status
}

// ID returns the member's id.
func (s *Server) ID() uint64 { return s.me.Member }

// ClusterID returns the id of the member's cluster.
func (s *Server) ClusterID() uint64 { return s.me.Cluster }

// Header returns what stands at the head of every response.
func (s *Server) Header(rev int64) *etcdserverpb.ResponseHeader {
	return &etcdserverpb.ResponseHeader{ClusterId: s.me.Cluster, MemberId: s.me.Member, Revision: rev, RaftTerm: s.raftTerm.Load()}
}

// Leader returns the id of the member that leads, or 0.
func (s *Server) Leader() uint64 { return s.leader.Load() }

// Applied returns the index of the last applied entry.
func (s *Server) Applied() uint64 { return s.applied.Load() }

// Changed returns a channel that is closed when the next entries have been applied. Get it
// BEFORE the View, so that no change is missed.
func (s *Server) Changed() <-chan struct{} {
	for {
		if waited := s.changed.Load(); waited != nil {
			return *waited
		}
		first := make(chan struct{})
		if s.changed.CompareAndSwap(nil, &first) {
			return first
		}
	}
}

// Watches is where to watch keys.
func (s *Server) Watches() *watch.Hub { return s.watches }

// Cluster returns the members and what is known about all of them, as this member sees it.
func (s *Server) Cluster() *cluster.Cluster {
	if old := s.outgoing.Load(); old != nil {
		return old.cluster
	}
	return s.machine().Cluster()
}

// Members returns the members, as this one sees them. They must not be changed.
func (s *Server) Members() []*etcdserverpb.Member { return s.Cluster().Members }

// machine returns the applied state. It waits while a snapshot is loaded.
func (s *Server) machine() *apply.Machine {
	if m := s.current.Load(); m != nil {
		return m
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	return s.current.Load()
}

// Leases returns the leases.
func (s *Server) Leases() *lease.Leases {
	if old := s.outgoing.Load(); old != nil {
		return old.leases
	}
	return s.machine().Leases
}

// Auth returns the users and roles as this member knows them.
func (s *Server) Auth() *auth.Store {
	if old := s.outgoing.Load(); old != nil {
		return old.auth
	}
	return s.machine().Auth
}

// Alarms returns the alarms that are raised. They must not be changed.
func (s *Server) Alarms() []*etcdserverpb.AlarmMember {
	return s.withOwnAlarms(shown(s.machine().Alarms()), etcdserverpb.AlarmType_NONE)
}

// Quotas returns the limits of what clients may store. They must not be changed.
func (s *Server) Quotas() quota.Uses { return s.machine().Quotas() }
