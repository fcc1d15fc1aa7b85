package watch

import (
	"bytes"
	"iter"
	"math/rand/v2"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// ranges finds the groups whose range holds a key. Most clients watch one key or the keys
// under one prefix, and many watch the same: single keys are in a map, all other ranges in
// a tree, where finding costs O(log n) and what is found. The tree is a treap: ordered by
// where a range begins, balanced by random ranks.
type ranges struct {
	keys map[string]*group
	root *node
}

func (r *ranges) empty() bool { return len(r.keys) == 0 && r.root == nil }

// A group is all watchers of one range.
type group struct {
	from, to []byte // to is the first key behind the range, nil when there is none
	watchers []*Watcher
	changes  []*mvcc.Version // since the last Publish; only used there
}

type node struct {
	*group
	rank        uint32 // higher than those below
	end         []byte // the last end of the ranges from here down; nil for no end
	left, right *node
}

// single says whether the range is that of one key alone.
func single(from, to []byte) bool {
	return to != nil && len(to) == len(from)+1 && to[len(from)] == 0 && bytes.HasPrefix(to, from)
}

// order sorts ranges by where they begin, then by where they end.
func (g *group) order(from, to []byte) int {
	if c := bytes.Compare(g.from, from); c != 0 {
		return c
	}
	return compareEnd(g.to, to)
}

func compareEnd(a, b []byte) int {
	switch {
	case a == nil && b == nil:
		return 0
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	return bytes.Compare(a, b)
}

// get returns the group of a range, which it makes when there is none.
func (r *ranges) get(from, to []byte) *group {
	if single(from, to) {
		g := r.keys[string(from)]
		if g == nil {
			g = &group{from: from, to: to}
			r.keys[string(from)] = g
		}
		return g
	}
	for n := r.root; n != nil; {
		c := n.order(from, to)
		if c == 0 {
			return n.group
		}
		if c > 0 {
			n = n.left
		} else {
			n = n.right
		}
	}
	g := &group{from: from, to: to}
	r.root = r.root.insert(&node{group: g, rank: rand.Uint32()})
	return g
}

// remove forgets a group.
func (r *ranges) remove(g *group) {
	if single(g.from, g.to) {
		delete(r.keys, string(g.from))
		return
	}
	r.root = r.root.remove(g)
}

// holding iterates over the groups whose range holds key.
func (r *ranges) holding(key []byte) iter.Seq[*group] {
	return func(yield func(*group) bool) {
		if g := r.keys[string(key)]; g != nil && !yield(g) {
			return
		}
		r.root.visit(key, yield)
	}
}

func (n *node) visit(key []byte, yield func(*group) bool) bool {
	if n == nil || n.end != nil && bytes.Compare(n.end, key) <= 0 {
		return true
	}
	if !n.left.visit(key, yield) {
		return false
	}
	if bytes.Compare(n.from, key) > 0 {
		return true // and so do all to the right
	}
	if (n.to == nil || bytes.Compare(key, n.to) < 0) && !yield(n.group) {
		return false
	}
	return n.right.visit(key, yield)
}

// fix finds out the end again after a change below.
func (n *node) fix() *node {
	n.end = n.to
	for _, child := range []*node{n.left, n.right} {
		if child != nil && compareEnd(child.end, n.end) > 0 {
			n.end = child.end
		}
	}
	return n
}

func (n *node) insert(added *node) *node {
	if n == nil {
		return added.fix()
	}
	if added.rank > n.rank {
		added.left, added.right = n.split(added.group)
		return added.fix()
	}
	if n.order(added.from, added.to) > 0 {
		n.left = n.left.insert(added)
	} else {
		n.right = n.right.insert(added)
	}
	return n.fix()
}

// split parts the tree into what comes before g and what comes after.
func (n *node) split(g *group) (left, right *node) {
	if n == nil {
		return nil, nil
	}
	if n.order(g.from, g.to) > 0 {
		left, n.left = n.left.split(g)
		return left, n.fix()
	}
	n.right, right = n.right.split(g)
	return n.fix(), right
}

func (n *node) remove(g *group) *node {
	if n == nil {
		return nil
	}
	if n.group == g {
		return join(n.left, n.right)
	}
	if n.order(g.from, g.to) > 0 {
		n.left = n.left.remove(g)
	} else {
		n.right = n.right.remove(g)
	}
	return n.fix()
}

// join makes one tree of two, of which the left comes before the right.
func join(left, right *node) *node {
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	case left.rank > right.rank:
		left.right = join(left.right, right)
		return left.fix()
	}
	right.left = join(left, right.left)
	return right.fix()
}

// all iterates over all groups.
func (r *ranges) all() iter.Seq[*group] {
	return func(yield func(*group) bool) {
		for _, g := range r.keys {
			if !yield(g) {
				return
			}
		}
		r.root.all(yield)
	}
}

func (n *node) all(yield func(*group) bool) bool {
	return n == nil || n.left.all(yield) && yield(n.group) && n.right.all(yield)
}
