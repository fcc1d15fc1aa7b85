package policy

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// Rights are what one client may do. Without a policy they are nil, which allows everything.
type Rights struct {
	who, adminRole         string
	admin                  bool
	writer                 bool  // of any key
	leases                 int64 // the first ID of its range, or 0 unless it is trusted
	unreadable, unwritable spans
	protected              spans                 // see Essential
	owns                   func(key string) bool // exempts single keys from unwritable
}

type rightsKey struct{}

func noRights() *Rights {
	everything := spans{{}}
	return &Rights{who: "this client", adminRole: "of administrators", unreadable: everything, unwritable: everything, owns: func(string) bool { return false }}
}

// With returns the context of a request by a client with these rights.
func With(ctx context.Context, r *Rights) context.Context {
	return context.WithValue(ctx, rightsKey{}, r)
}

// Following returns the context of a stream, which outlasts changes of the policy. current
// returns the client's rights of the moment, or why it has none.
func Following(ctx context.Context, current func() (*Rights, error)) context.Context {
	return context.WithValue(ctx, rightsKey{}, current)
}

// Of returns the rights that With or Following put into ctx, or nil.
func Of(ctx context.Context) *Rights {
	if current, ok := ctx.Value(rightsKey{}).(func() (*Rights, error)); ok {
		r, err := current()
		if err != nil {
			return noRights()
		}
		return r
	}
	r, _ := ctx.Value(rightsKey{}).(*Rights)
	return r
}

func (r *Rights) deny(format string, args ...any) error {
	return denied(errcode.Other, "%s may not %s; the role %s may", r.who, fmt.Sprintf(format, args...), r.adminRole)
}

// denied returns a refusal that has its code as a detail.
func denied(code errcode.Code, format string, args ...any) error {
	refusal := status.Newf(codes.PermissionDenied, "permission denied: "+format, args...)
	detailed, _ := refusal.WithDetails(&errdetails.ErrorInfo{Reason: string(code)}) // a constant can be encoded
	return detailed.Err()
}

// Admin permits snapshots, maintenance, and changes of members and users.
func (r *Rights) Admin() error {
	if r == nil || r.admin {
		return nil
	}
	return r.deny("administer the store")
}

// Compact permits a compaction to whoever may write: Kubernetes compacts its store itself.
func (r *Rights) Compact() error {
	if r == nil || r.writer {
		return nil
	}
	return r.Admin()
}

// Read refuses a range of which nothing is readable. A caller that goes on must use View or Changes.
func (r *Rights) Read(key, end []byte) error {
	if r != nil && r.unreadable.contain(spanOf(key, end)) {
		return r.deny("read %.80q", key)
	}
	return nil
}

// Write refuses a range of which any key is not writable.
func (r *Rights) Write(key, end []byte) error {
	if r == nil || !r.unwritable.overlap(spanOf(key, end)) || len(end) == 0 && r.owns(string(key)) {
		return nil
	}
	if len(end) > 0 {
		return r.deny("write some keys of the range that begins at %.80q", key)
	}
	return r.deny("write %.80q", key)
}

// Hides reports whether a part of a range is unreadable.
func (r *Rights) Hides(key, end []byte) bool {
	return r != nil && r.unreadable.overlap(spanOf(key, end))
}

// View returns view without the keys of a range that the client may not read.
func (r *Rights) View(view *mvcc.View, key, end []byte) *mvcc.View {
	if r.Hides(key, end) {
		for _, s := range r.unreadable {
			view = view.Without(s.bounds())
		}
	}
	return view
}

// TxnView is View for a transaction that only reads.
func (r *Rights) TxnView(view *mvcc.View, txn *etcdserverpb.TxnRequest) *mvcc.View {
	if r == nil || r.txn(txn) == nil {
		return view
	}
	return r.View(view, []byte{0}, []byte{0})
}

// Changes returns the changes that the client may read.
func (r *Rights) Changes(all []*mvcc.Version) []*mvcc.Version {
	hidden := func(v *mvcc.Version) bool { return r.Hides(v.Key(), nil) }
	if r == nil || !slices.ContainsFunc(all, hidden) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), hidden)
}

// The ID of a trusted client's lease is trustedLeases, 24 bits for the client and 24 random ones.
// It protects the lease from its grant on; a look at its keys alone would race with the first put.
const (
	trustedLeases = 0x7fc0
	rangeSize     = 1 << 24
)

func leaseRange(name string) int64 {
	sum := sha256.Sum256([]byte(name))
	return trustedLeases<<48 | int64(binary.BigEndian.Uint32(sum[:])>>8)*rangeSize
}

// foreign reports whether a lease is that of another trusted client.
func (r *Rights) foreign(id int64) bool {
	return !r.admin && id>>48 == trustedLeases && id&^(rangeSize-1) != r.leases
}

// NewLease returns a random ID for a lease of the client.
func (r *Rights) NewLease() int64 {
	switch {
	case r != nil && r.admin:
		return trustedLeases<<48 | rand.Int64N(1<<48)
	case r != nil && r.leases != 0:
		return r.leases | rand.Int64N(rangeSize)
	}
	return 1 + rand.Int64N(trustedLeases<<48-1)
}

// LeaseKeys returns the keys of a lease.
type LeaseKeys func(id int64) []string

// Lease permits granting, renewing and revoking a lease.
func (r *Rights) Lease(id int64, keys LeaseKeys) error {
	if r == nil || r.admin {
		return nil
	}
	if !r.writer || r.foreign(id) || slices.ContainsFunc(keys(id), func(key string) bool { return r.Write([]byte(key), nil) != nil }) {
		return r.deny("use lease %x", id)
	}
	return nil
}

// Propose permits a v3 request to enter the log. What it does not know takes an admin.
func (r *Rights) Propose(request *etcdserverpb.InternalRaftRequest, keys LeaseKeys) error {
	switch {
	case r == nil:
		return nil
	case request.AuthEnable != nil:
		return status.Error(codes.FailedPrecondition, "cannot enable users and passwords: this store takes roles from certificates (--access-policy-file)")
	case request.Put != nil:
		return r.put(request.Put)
	case request.DeleteRange != nil:
		return r.Write(request.DeleteRange.Key, request.DeleteRange.RangeEnd)
	case request.Txn != nil:
		return r.txn(request.Txn)
	case request.LeaseGrant != nil:
		return r.Lease(request.LeaseGrant.ID, keys)
	case request.LeaseRevoke != nil:
		return r.Lease(request.LeaseRevoke.ID, keys)
	case request.Compaction != nil:
		return r.Compact()
	case request.Alarm != nil && request.Alarm.Action == etcdserverpb.AlarmRequest_GET:
		return nil
	}
	return r.Admin()
}

func (r *Rights) put(p *etcdserverpb.PutRequest) error {
	if r.foreign(p.Lease) {
		return r.deny("use lease %x", p.Lease)
	}
	return r.Write(p.Key, nil)
}

// txn checks both branches. Its reads run in the state machine, where nothing can be hidden.
func (r *Rights) txn(txn *etcdserverpb.TxnRequest) error {
	read := func(key, end []byte) error {
		if r.Hides(key, end) {
			return r.deny("read some keys of the range that begins at %.80q", key)
		}
		return nil
	}
	for _, c := range txn.Compare {
		if err := read(c.Key, c.RangeEnd); err != nil {
			return err
		}
	}
	for _, op := range slices.Concat(txn.Success, txn.Failure) {
		var err error
		switch o := op.GetRequest().(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			err = read(o.RequestRange.GetKey(), o.RequestRange.GetRangeEnd())
		case *etcdserverpb.RequestOp_RequestPut:
			err = r.put(o.RequestPut)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			err = r.Write(o.RequestDeleteRange.GetKey(), o.RequestDeleteRange.GetRangeEnd())
		case *etcdserverpb.RequestOp_RequestTxn:
			err = r.txn(o.RequestTxn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
