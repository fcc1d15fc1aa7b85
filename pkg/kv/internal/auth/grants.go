package auth

import (
	"bytes"
	"slices"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// An account is a user and what all his roles together allow, at some revision.
type account struct {
	*authpb.User
	grants atomic.Pointer[grants]
}

type grants struct {
	revision    uint64
	root        bool
	read, write spans
}

// grantsOf returns what a user may do, or nil for no user. It is worked out once for each
// revision, if somebody asks.
func (v *View) grantsOf(name string) *grants {
	a, ok := v.users.Get([]byte(name))
	if !ok {
		return nil
	}
	if g := a.grants.Load(); g != nil && g.revision == v.Revision {
		return g
	}
	g := &grants{revision: v.Revision, root: isRoot(a.User)}
	for _, name := range a.Roles {
		for _, p := range v.Role(name).GetKeyPermission() {
			from, to := tree.Bounds(p.Key, p.RangeEnd)
			if p.PermType != authpb.Permission_WRITE {
				g.read = append(g.read, span{from, to})
			}
			if p.PermType != authpb.Permission_READ {
				g.write = append(g.write, span{from, to})
			}
		}
	}
	g.read, g.write = g.read.merge(), g.write.merge()
	a.grants.Store(g)
	return g
}

// A span is the keys in [from, to); a nil to is after all keys.
type span struct{ from, to []byte }

type spans []span

// merge sorts s and joins what touches, so that each key is in one span at the most.
func (s spans) merge() spans {
	slices.SortFunc(s, func(a, b span) int { return bytes.Compare(a.from, b.from) })
	var merged spans
	for _, next := range s {
		if next.to != nil && bytes.Compare(next.from, next.to) >= 0 {
			continue // there is nothing in it
		}
		last := len(merged) - 1
		if last < 0 || merged[last].to != nil && bytes.Compare(merged[last].to, next.from) < 0 {
			merged = append(merged, next)
			continue
		}
		if merged[last].to != nil && (next.to == nil || bytes.Compare(merged[last].to, next.to) < 0) {
			merged[last].to = next.to
		}
	}
	return merged
}

// cover says whether all keys of a range are in s, which is merged.
func (s spans) cover(key, end []byte) bool {
	i, found := slices.BinarySearchFunc(s, key, func(a span, key []byte) int { return bytes.Compare(a.from, key) })
	if !found {
		i-- // the last one that begins before
	}
	if i < 0 {
		return false
	}
	limit := s[i].to
	if limit == nil {
		return true
	}
	if bytes.Compare(key, limit) >= 0 {
		return false
	}
	if len(end) == 0 {
		return true
	}
	_, to := tree.Bounds(key, end)
	return to != nil && bytes.Compare(to, limit) <= 0
}
