package server

import (
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
)

// outgoing is the small part of a state that a snapshot replaces. It stays while the snapshot is
// loaded, so that the member can go on passing its clients' renewals to the leader.
type outgoing struct {
	auth     *auth.Store
	leases   *lease.Leases
	cluster  *cluster.Cluster
	revision int64
}

func outgoingOf(m *apply.Machine) *outgoing {
	return &outgoing{m.Auth, m.Leases, m.Cluster(), m.Store.View().Rev}
}

// Revision is that of View. It does not wait while a snapshot is loaded.
func (s *Server) Revision() int64 {
	if old := s.outgoing.Load(); old != nil {
		return old.revision
	}
	return s.View().Rev
}
