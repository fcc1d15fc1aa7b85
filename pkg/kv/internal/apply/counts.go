package apply

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// CheckCounts is Check for the limits that grow with a member's memory: there may be at most so
// many leases, keys on one lease, and keys that one request deletes.
func (m *Machine) CheckCounts(r *etcdserverpb.InternalRaftRequest, limit int) error {
	c := countCheck{machine: m}
	switch {
	case r.Put != nil:
		c.put(r.Put)
	case r.DeleteRange != nil:
		c.delete(Bounds(r.DeleteRange.Key, r.DeleteRange.RangeEnd))
	case r.Txn != nil:
		c.txn(r.Txn)
	case r.LeaseGrant != nil:
		return exceeds("the number of leases", m.Leases.Len()+1, limit)
	default:
		if v2, err := v2store.Unwrap(r); err == nil && v2 != nil && v2.Op == v2store.OpDelete && v2.Recursive {
			for _, path := range []string{v2.Path, v2store.Directories + v2.Path} {
				c.delete([]byte(path+"/"), []byte(path+"0"))
			}
		}
	}
	if c.negativeLease && c.writes > 1 && m.Cluster().Agreement.Level < cluster.LevelFounding {
		// The first release may drop such a lease halfway through; see commit.
		return status.Error(codes.FailedPrecondition, "etcdserver: a put with a negative lease ID must be a transaction's only write until all members are upgraded")
	}
	if err := exceeds("the number of keys on the lease", c.largestLease+c.attached, limit); err != nil || c.deleted <= limit {
		return err
	}
	stored := m.Store.View().Visits(nil, nil, 0) // ranges may overlap
	return exceeds("the number of keys to delete in one request", min(c.deleted, stored), limit)
}

type countCheck struct {
	machine                *Machine
	writes, deleted        int
	largestLease, attached int // keys
	negativeLease          bool
}

func (c *countCheck) put(r *etcdserverpb.PutRequest) {
	if c.writes++; r.Lease == 0 {
		return
	}
	c.negativeLease = c.negativeLease || r.Lease < 0
	if keys, has := c.machine.Leases.Holds(r.Lease, r.Key); !has {
		c.largestLease = max(c.largestLease, keys)
		c.attached++
	}
}

func (c *countCheck) delete(from, to []byte) {
	c.writes++
	c.deleted += c.machine.Store.View().Visits(from, to, 0)
}

func (c *countCheck) txn(r *etcdserverpb.TxnRequest) {
	for _, branch := range [][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			switch op := op.Request.(type) {
			case *etcdserverpb.RequestOp_RequestPut:
				c.put(op.RequestPut)
			case *etcdserverpb.RequestOp_RequestDeleteRange:
				c.delete(Bounds(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd))
			case *etcdserverpb.RequestOp_RequestTxn:
				c.txn(op.RequestTxn)
			}
		}
	}
}
