package v3api

import (
	"bytes"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func checkRange(r *etcdserverpb.RangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	_, order := etcdserverpb.RangeRequest_SortOrder_name[int32(r.SortOrder)]
	_, target := etcdserverpb.RangeRequest_SortTarget_name[int32(r.SortTarget)]
	if !order || !target {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

func checkPut(r *etcdserverpb.PutRequest) error {
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.IgnoreValue && len(r.Value) != 0:
		return rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

func checkDelete(r *etcdserverpb.DeleteRangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return nil
}

func checkTxn(r *etcdserverpb.TxnRequest, maxOps int) error {
	if err := checkOps(r, maxOps); err != nil {
		return err
	}
	if countOps(r) > max(maxNestedOps, 3*maxOps) {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, ops := range [][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		if _, _, err := changed(ops); err != nil {
			return err
		}
	}
	return nil
}

// maxNestedOps bounds the compares and operations on all levels together.
const maxNestedOps = 16 << 10

func countOps(r *etcdserverpb.TxnRequest) int {
	n := len(r.GetCompare())
	for _, ops := range [][]*etcdserverpb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range ops {
			n += 1 + countOps(op.GetRequestTxn())
		}
	}
	return n
}

// checkOps checks each operation. What a transaction has in it reduces what those within it
// may have.
func checkOps(r *etcdserverpb.TxnRequest, maxOps int) error {
	left := maxOps - max(len(r.Compare), len(r.Success), len(r.Failure))
	if left < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, c := range r.Compare {
		if len(c.Key) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
	}
	for _, op := range slices.Concat(r.Success, r.Failure) {
		if err := checkOp(op, left); err != nil {
			return err
		}
	}
	return nil
}

func checkOp(op *etcdserverpb.RequestOp, maxOps int) error {
	switch r := op.Request.(type) {
	case *etcdserverpb.RequestOp_RequestRange:
		return checkRange(r.RequestRange)
	case *etcdserverpb.RequestOp_RequestPut:
		return checkPut(r.RequestPut)
	case *etcdserverpb.RequestOp_RequestDeleteRange:
		return checkDelete(r.RequestDeleteRange)
	case *etcdserverpb.RequestOp_RequestTxn:
		return checkOps(r.RequestTxn, maxOps)
	}
	return rpctypes.ErrGRPCKeyNotFound // an operation without content; etcd's answer
}

// changed returns the keys that operations put and the ranges that they delete. A key may be
// changed only once in a transaction, but on both sides of one within it. That a put on an
// inner level may be deleted by a later transaction of the same level is so in etcd, too.
func changed(ops []*etcdserverpb.RequestOp) (map[string]bool, spans, error) {
	puts, deleted := map[string]bool{}, spans{}
	put := func(key string, allowed bool) error {
		if puts[key] && !allowed || deleted.hold([]byte(key)) {
			return rpctypes.ErrGRPCDuplicateKey
		}
		puts[key] = true
		return nil
	}
	for _, op := range ops {
		if r := op.GetRequestDeleteRange(); r != nil {
			end := r.RangeEnd
			if len(end) == 0 {
				end = append(bytes.Clone(r.Key), 0)
			}
			deleted = deleted.add(span{r.Key, end})
		}
	}
	for _, op := range ops {
		r := op.GetRequestTxn()
		if r == nil {
			continue
		}
		then, thenDeleted, err := changed(r.Success)
		if err != nil {
			return nil, nil, err
		}
		otherwise, otherwiseDeleted, err := changed(r.Failure)
		if err != nil {
			return nil, nil, err
		}
		for key := range then {
			if err := put(key, false); err != nil {
				return nil, nil, err
			}
		}
		for key := range otherwise {
			if err := put(key, then[key]); err != nil {
				return nil, nil, err
			}
		}
		for _, s := range slices.Concat(thenDeleted, otherwiseDeleted) {
			deleted = deleted.add(s)
		}
	}
	for _, op := range ops {
		if r := op.GetRequestPut(); r != nil {
			if err := put(string(r.Key), false); err != nil {
				return nil, nil, err
			}
		}
	}
	return puts, deleted, nil
}

// A span is the keys in [from, to).
type span struct{ from, to []byte }

// spans are sorted and do not touch.
type spans []span

// add returns the spans with s. One whose end is not behind its start holds nothing: so
// etcd treats a delete to the end of all keys here.
func (all spans) add(s span) spans {
	if bytes.Compare(s.from, s.to) >= 0 {
		return all
	}
	first, _ := slices.BinarySearchFunc(all, s.from, func(x span, from []byte) int { return bytes.Compare(x.to, from) })
	last := first
	for ; last < len(all) && bytes.Compare(all[last].from, s.to) <= 0; last++ {
		if bytes.Compare(all[last].from, s.from) < 0 {
			s.from = all[last].from
		}
		if bytes.Compare(all[last].to, s.to) > 0 {
			s.to = all[last].to
		}
	}
	return slices.Replace(all, first, last, s)
}

func (all spans) hold(key []byte) bool {
	i, found := slices.BinarySearchFunc(all, key, func(x span, key []byte) int { return bytes.Compare(x.from, key) })
	return found || i > 0 && bytes.Compare(key, all[i-1].to) < 0
}
