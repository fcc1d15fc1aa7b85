package apply

import (
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

const (
	// spareVisits is how many versions a transaction may read beyond twice the whole store.
	spareVisits = 250_000
	// maxReturned is how many keys it may return. Every member builds them: 64 MB.
	maxReturned = 400_000
	// maxReadBytes is the largest message that gRPC clients take.
	maxReadBytes = math.MaxInt32
)

// ErrResponseDropped is for a transaction that passed ReadCost before the store grew.
var ErrResponseDropped = status.Error(codes.ResourceExhausted, "etcdserver: the transaction was applied, but it reads too much to return a response")

// A readBudget adds up what the operations of one transaction read.
type readBudget struct {
	visits, maxVisits int
	returned          int64
	bytes             int64
	puts              int // so far, which a range may find as well; for ReadCost only
}

func newReadBudget(view *mvcc.View) readBudget {
	return readBudget{maxVisits: spareVisits + 2*view.Extent()}
}

func (b *readBudget) spent() bool {
	return b.visits > b.maxVisits || b.returned > maxReturned || b.bytes > maxReadBytes
}

// ReadCost returns how many versions a transaction reads in view, on both of its branches, or
// the error for one that reads too much.
func ReadCost(view *mvcc.View, r *etcdserverpb.TxnRequest) (int, error) {
	b := newReadBudget(view)
	if b.chargeTxn(view, r); b.spent() {
		return 0, status.Errorf(codes.ResourceExhausted, "etcdserver: the transaction reads more than the limit of %d keys scanned, %d keys returned or 2 GiB; split it", b.maxVisits, maxReturned)
	}
	return b.visits, nil
}

func (b *readBudget) chargeTxn(view *mvcc.View, r *etcdserverpb.TxnRequest) {
	for _, c := range r.Compare {
		if len(c.RangeEnd) > 0 {
			from, to := Bounds(c.Key, c.RangeEnd)
			b.visits += view.Visits(from, to, 0)
		}
	}
	for _, branch := range [][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			switch op := op.Request.(type) {
			case *etcdserverpb.RequestOp_RequestPut:
				b.puts++
			case *etcdserverpb.RequestOp_RequestRange:
				b.chargeRange(view, op.RequestRange)
			case *etcdserverpb.RequestOp_RequestTxn:
				b.chargeTxn(view, op.RequestTxn)
			}
		}
	}
}

func (b *readBudget) chargeRange(view *mvcc.View, r *etcdserverpb.RangeRequest) {
	newest := r.Revision <= 0 || r.Revision >= view.Rev
	if b.spent() || newest && r.CountOnly {
		return
	}
	from, to := Bounds(r.Key, r.RangeEnd)
	visits := int64(view.Visits(from, to, r.Revision))
	if len(r.RangeEnd) > 0 {
		visits += int64(b.puts)
	}
	if newest && r.Limit > 0 && compare(r) == nil && !filtered(r) {
		visits = min(visits, r.Limit)
	}
	b.visits += int(visits)
	switch {
	case r.CountOnly:
	case len(r.RangeEnd) == 0:
		b.returned++
	case r.Limit > 0:
		b.returned += min(visits, r.Limit)
	default:
		b.returned += visits
	}

	sortsValues := r.SortTarget == etcdserverpb.RangeRequest_VALUE // and so reads them all
	if r.CountOnly || filtered(r) && !sortsValues {
		return
	}
	found := int64(0)
	for v, err := range view.Range(from, to, r.Revision) {
		if found++; err != nil || r.Limit > 0 && found > r.Limit && !sortsValues {
			return
		}
		if b.bytes += int64(len(v.Key())); !r.KeysOnly || sortsValues {
			b.bytes += int64(v.ValueSize())
		}
	}
}

// read serves a range within a committed transaction. Once the budget is spent it returns
// nothing, but fails exactly when Range would: the budget must not decide what is written.
func (b *readBudget) read(view *mvcc.View, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if b.chargeRange(view, r); !b.spent() {
		return Range(view, r)
	}
	if r.Revision > 0 && r.Revision < view.Compacted {
		return nil, rpctypes.ErrGRPCCompacted
	}
	return nil, nil
}

// Dropped reports whether Apply has left reads out of a transaction's response.
func Dropped(response *etcdserverpb.TxnResponse) bool {
	return slices.ContainsFunc(response.GetResponses(), func(op *etcdserverpb.ResponseOp) bool {
		read, ok := op.Response.(*etcdserverpb.ResponseOp_ResponseRange)
		return ok && read.ResponseRange == nil || Dropped(op.GetResponseTxn())
	})
}
