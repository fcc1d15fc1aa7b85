// Package apply is the state machine of the store: it plays the entries of the replicated
// log, one after another, into memory and into a batch for the disk. It is pure, and every
// member gets the same state and the same answers from the same entries.
//
// Requests, responses and errors are etcd's (api/v3). What a request may look like is checked
// before, by the API that took it.
package apply

import (
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/quota"
)

// A Machine holds the applied state. One goroutine calls Apply and TakeBatch; Store, Leases,
// Auth, Cluster, Alarms and Quotas may be read by any.
type Machine struct {
	Store   *mvcc.Store
	Leases  *lease.Leases
	Auth    *auth.Store
	cluster atomic.Pointer[cluster.Cluster]
	alarms  atomic.Pointer[[]*etcdserverpb.AlarmMember] // sorted; replaced when it changes
	quotas  atomic.Pointer[quota.Uses]
	batch   *backend.Batch
}

// Load returns the state that the backend's file holds.
func Load(b *backend.Backend) (*Machine, error) {
	store, err := b.Load()
	if err != nil {
		return nil, err
	}
	users, err := loadAuth(b)
	if err != nil {
		return nil, err
	}
	m := &Machine{Store: store, Leases: lease.New(), Auth: users, batch: &backend.Batch{}}
	quotas := quota.Load(store.View())
	m.quotas.Store(&quotas)
	if err := m.loadLeases(b); err != nil {
		return nil, err
	}
	if err := m.loadCluster(b); err != nil {
		return nil, err
	}
	return m, m.loadAlarms(b)
}

// Quotas returns the limits of what clients may store, and what there is.
func (m *Machine) Quotas() quota.Uses { return *m.quotas.Load() }

// TakeBatch returns the changes since the last call, for the backend.
func (m *Machine) TakeBatch() *backend.Batch {
	batch := m.batch
	m.batch = &backend.Batch{}
	return batch
}

// Apply runs one request and returns its response, or the error that the client gets. An
// error that is no gRPC status is the machine's own and final. now is for leases, of which
// only the leader counts the time.
func (m *Machine) Apply(r *etcdserverpb.InternalRaftRequest, now time.Time) (resp proto.Message, err error) {
	if err := m.admit(r); err != nil {
		return nil, err
	}
	return m.run(r, now)
}

func (m *Machine) admit(r *etcdserverpb.InternalRaftRequest) error {
	if err := checkKnown(r); err != nil {
		return err
	}
	if err := m.blocked(r); err != nil {
		return err
	}
	return m.Auth.View().Permit(caller(r), r, m.Leases.Keys)
}

func (m *Machine) run(r *etcdserverpb.InternalRaftRequest, now time.Time) (resp proto.Message, err error) {
	switch {
	case r.Put != nil:
		err = m.changeByPuts(func(txn *mvcc.Txn) error {
			resp, err = m.put(txn, r.Put)
			return err
		})
		if err != nil {
			return nil, err
		}
	case r.DeleteRange != nil:
		err = m.change(func(txn *mvcc.Txn) error {
			resp = m.deleteRange(txn, r.DeleteRange)
			return nil
		})
	case r.Txn != nil:
		if puts := m.guardedPuts(r.Txn); len(puts) > 0 {
			return m.putAll(puts)
		}
		err = m.change(func(txn *mvcc.Txn) error {
			resp, err = m.txn(txn, m.Store.Newest(), r.Txn)
			return err
		})
	case r.Range != nil:
		return Range(m.Store.Newest(), r.Range)
	case r.Compaction != nil:
		return m.compact(r.Compaction)
	case r.LeaseGrant != nil:
		return m.grant(r.LeaseGrant, now)
	case r.LeaseRevoke != nil:
		return m.revoke(r.LeaseRevoke)
	case r.LeaseCheckpoint != nil:
		return m.checkpoint(r.LeaseCheckpoint), nil
	case r.Alarm != nil:
		return m.alarm(r.Alarm)
	case r.ClusterVersionSet != nil, r.ClusterMemberAttrSet != nil, r.DowngradeInfoSet != nil:
		return m.clusterSet(r)
	case len(r.ProtoReflect().GetUnknown()) > 0:
		return m.v2(r, now)
	default:
		if resp, err = m.auth(r, now); resp != nil || err != nil {
			return resp, err
		}
		return nil, ErrUnknown
	}
	return resp, err
}

func (m *Machine) compact(r *etcdserverpb.CompactionRequest) (*etcdserverpb.CompactionResponse, error) {
	gone, err := m.Store.Compact(r.Revision)
	if err != nil {
		return nil, Status(err)
	}
	for _, v := range gone {
		m.batch.DeleteVersion(v)
	}
	rev := backend.Revision(r.Revision, 0, false)
	m.batch.Put(backend.Meta, []byte(backend.MetaScheduledCompact), rev)
	m.batch.Put(backend.Meta, []byte(backend.MetaFinishedCompact), rev)
	return &etcdserverpb.CompactionResponse{Header: m.header()}, nil
}

func (m *Machine) header() *etcdserverpb.ResponseHeader {
	return &etcdserverpb.ResponseHeader{Revision: m.Store.Newest().Rev}
}
