package apply

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/lease"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// v2 runs a write of the v2 API, and returns a *v2store.Answer.
func (m *Machine) v2(wrapped *etcdserverpb.InternalRaftRequest, now time.Time) (proto.Message, error) {
	r, err := v2store.Unwrap(wrapped)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, fmt.Errorf("cannot apply %v: this version does not know the request", wrapped)
	}
	if err := m.alarmed(true, r.Op != v2store.OpDelete && r.Op != v2store.OpCompareDelete); err != nil {
		return nil, err
	}
	c, view := caller(wrapped), m.Auth.View()
	err = v2store.Permit(r.Path, r.Below(), func(key, end []byte) error { return view.Write(c, key, end) })
	if err != nil {
		return nil, err
	}
	id, err := m.deadline(r.Deadline, now)
	if err != nil {
		return nil, err
	}
	isWritten := false
	defer func() {
		if !isWritten { // also if a value could not be read
			m.release(id)
		}
	}()
	err = m.change(func(txn *mvcc.Txn) error { return v2store.Write(txn, r, id) })
	isWritten = err == nil
	if failed := new(v2store.Error); errors.As(err, &failed) {
		return &v2store.Answer{Err: failed}, nil
	}
	if err != nil {
		return nil, err
	}
	return v2store.NewAnswer(m.Store.Newest()), nil
}

// deadline grants a lease that ends at a time in nanoseconds, and returns its id, or 0 for
// no time. Each key has its own, which goes with the key: so a nanosecond may be taken.
func (m *Machine) deadline(end int64, now time.Time) (int64, error) {
	if end == 0 {
		return 0, nil
	}
	id := lease.At(time.Unix(0, end))
	for m.Leases.Exists(id) {
		id--
	}
	if err := m.Leases.Grant(id, 0, now); err != nil {
		return 0, err
	}
	m.batch.Put(backend.Leases, leaseKey(id), encodeLease(id, 0))
	return id, nil
}

// release takes a lease with a deadline away when its key is gone.
func (m *Machine) release(id int64) {
	if _, ok := lease.Deadline(id); ok && m.Leases.Release(id) {
		m.batch.Delete(backend.Leases, leaseKey(id))
	}
}
