package apply

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

func (m *Machine) grant(r *etcdserverpb.LeaseGrantRequest, now time.Time) (*etcdserverpb.LeaseGrantResponse, error) {
	switch err := m.Leases.Grant(r.ID, r.TTL, now); {
	case errors.Is(err, lease.ErrExists):
		return nil, rpctypes.ErrGRPCLeaseExist
	case errors.Is(err, lease.ErrTTL):
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	case err != nil:
		return nil, err
	}
	m.batch.Put(backend.Leases, leaseKey(r.ID), encodeLease(r.ID, r.TTL))
	return &etcdserverpb.LeaseGrantResponse{Header: m.header(), ID: r.ID, TTL: r.TTL}, nil
}

// revoke removes a lease and, in one revision, its keys.
func (m *Machine) revoke(r *etcdserverpb.LeaseRevokeRequest) (*etcdserverpb.LeaseRevokeResponse, error) {
	keys, err := m.Leases.Revoke(r.ID)
	if errors.Is(err, lease.ErrNotFound) {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	if err != nil {
		return nil, err
	}
	m.batch.Delete(backend.Leases, leaseKey(r.ID))
	err = m.change(func(txn *mvcc.Txn) error {
		for _, key := range keys {
			v2store.Expire(txn, key)
		}
		return nil
	})
	return &etcdserverpb.LeaseRevokeResponse{Header: m.header()}, err
}

func leaseKey(id int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(id)) }

// checkpoint notes how long leases have left. One that is gone by now does not matter.
func (m *Machine) checkpoint(r *etcdserverpb.LeaseCheckpointRequest) *etcdserverpb.LeaseCheckpointResponse {
	for _, c := range r.Checkpoints {
		if ttl, ok := m.Leases.TTL(c.ID); ok && m.Leases.Note(c.ID, c.Remaining_TTL) == nil {
			m.batch.Put(backend.Leases, leaseKey(c.ID), protowire.AppendVarint(
				protowire.AppendTag(encodeLease(c.ID, ttl), 3, protowire.VarintType), uint64(c.Remaining_TTL)))
		}
	}
	return &etcdserverpb.LeaseCheckpointResponse{Header: m.header()}
}

// encodeLease writes etcd's leasepb.Lease: fields 1, the id, and 2, the time to live, both
// int64, and in a checkpoint 3, what is left of it. The package that has the type is one of etcd's server.
func encodeLease(id, ttl int64) []byte {
	b := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(id))
	return protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.VarintType), uint64(ttl))
}

func decodeLease(b []byte) (id, ttl, left int64, err error) {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 || kind != protowire.VarintType {
			return 0, 0, 0, errors.New("not a lease")
		}
		value, size := protowire.ConsumeVarint(b[n:])
		if size < 0 {
			return 0, 0, 0, protowire.ParseError(size)
		}
		switch field {
		case 1:
			id = int64(value)
		case 2:
			ttl = int64(value)
		case 3:
			left = int64(value)
		}
		b = b[n+size:]
	}
	return id, ttl, left, nil
}

// loadLeases reads the leases, and their keys from the store, where each key names its own.
func (m *Machine) loadLeases(b *backend.Backend) error {
	err := b.Each(backend.Leases, func(_, value []byte) error {
		id, ttl, left, err := decodeLease(value)
		if err != nil {
			return err
		}
		if err := m.Leases.Grant(id, ttl, time.Time{}); err != nil {
			return err
		}
		return m.Leases.Note(id, left)
	})
	if err != nil {
		return fmt.Errorf("cannot load the leases: %w", err)
	}
	for v, err := range m.Store.Newest().Range(nil, nil, 0) {
		if err != nil {
			return err
		}
		if v.Lease == 0 {
			continue
		}
		if _, timed := lease.Deadline(v.Lease); timed && !m.Leases.Exists(v.Lease) {
			// An older version released it too early. Its id says when it ends.
			if err := m.Leases.Grant(v.Lease, 0, time.Time{}); err != nil {
				return err
			}
		}
		if err := m.Leases.Attach(string(v.Key()), v.Lease); err != nil {
			return fmt.Errorf("cannot load the lease %x of key %q: %w", v.Lease, v.Key(), err)
		}
	}
	return nil
}
