package apply

import (
	"bytes"
	"cmp"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// holds says whether all compares are true. One over a range is true when it is for every
// key there is; on a missing key, one of a value is false, of a number compares 0.
func holds(view *mvcc.View, compares []*etcdserverpb.Compare) bool {
	for _, c := range compares {
		if !holdsOne(view, c) {
			return false
		}
	}
	return true
}

func holdsOne(view *mvcc.View, c *etcdserverpb.Compare) bool {
	if len(c.RangeEnd) == 0 {
		v, _ := view.Get(c.Key, 0)
		return holdsFor(c, v)
	}
	found := false
	from, to := Bounds(c.Key, c.RangeEnd)
	for v := range view.Range(from, to, 0) {
		found = true
		if !matches(c, v) {
			return false
		}
	}
	return found || holdsFor(c, nil)
}

// holdsFor compares with a key's version, which is nil if the key is missing.
func holdsFor(c *etcdserverpb.Compare, v *mvcc.Version) bool {
	if v == nil {
		return c.Target != etcdserverpb.Compare_VALUE && matches(c, &mvcc.Version{})
	}
	return matches(c, v)
}

func matches(c *etcdserverpb.Compare, v *mvcc.Version) bool {
	var result int
	switch c.Target {
	case etcdserverpb.Compare_VALUE:
		result = bytes.Compare(v.Value(), c.GetValue())
	case etcdserverpb.Compare_CREATE:
		result = cmp.Compare(v.Create, c.GetCreateRevision())
	case etcdserverpb.Compare_MOD:
		result = cmp.Compare(v.Mod, c.GetModRevision())
	case etcdserverpb.Compare_VERSION:
		result = cmp.Compare(v.Count, c.GetVersion())
	case etcdserverpb.Compare_LEASE:
		result = cmp.Compare(v.Lease, c.GetLease())
	}
	switch c.Result {
	case etcdserverpb.Compare_EQUAL:
		return result == 0
	case etcdserverpb.Compare_NOT_EQUAL:
		return result != 0
	case etcdserverpb.Compare_GREATER:
		return result > 0
	case etcdserverpb.Compare_LESS:
		return result < 0
	}
	return true
}
