// Package tree is a sorted map from keys to values that knows how many of them count. It
// is a B+tree whose changed nodes are copied, so that a Tree is a value: whoever holds one
// reads it without locks while others make new ones from it. Every node knows how many
// entries below it count, so a rank, a count of a range, or the n-th entry cost O(log n).
//
// mvcc keeps the keys of the store in one. Deleted keys whose history is still kept stay
// in the tree with a weight of 0.
package tree

import (
	"bytes"
	"iter"
	"slices"
)

// fanout is the most entries or children that a node holds. Copying a node costs its size,
// finding a key its logarithm; a put to a random key copies one node of each level.
const fanout = 32

// A Tree is an immutable sorted map. The zero value is empty. Any number of goroutines may
// read it; Edit makes a changed one.
type Tree[V any] struct {
	root *node[V]
}

// Item is one entry.
type Item[V any] struct {
	Key    []byte
	Value  V
	Weight int32 // 1 when the entry counts, otherwise 0
}

type node[V any] struct {
	items    []Item[V]  // of a leaf
	children []*node[V] // of an inner node; no two levels differ in kind
	low      [][]byte   // low[i] is the smallest key below children[i]
	count    int        // entries that count, below this node
	mark     *mark      // of the edit that may change this node in place
}

func (n *node[V]) leaf() bool { return n.children == nil }

func (n *node[V]) size() int { return max(len(n.items), len(n.children)) }

func (n *node[V]) lowest() []byte {
	if n.leaf() {
		return n.items[0].Key
	}
	return n.low[0]
}

// child returns the index of the child that key belongs to.
func (n *node[V]) child(key []byte) int {
	i, found := slices.BinarySearchFunc(n.low, key, bytes.Compare)
	if found || i == 0 {
		return i
	}
	return i - 1
}

func (n *node[V]) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(n.items, key, func(it Item[V], key []byte) int { return bytes.Compare(it.Key, key) })
}

// Build returns the tree of entries that come in the order of their keys, each key once.
func Build[V any](entries iter.Seq[Item[V]]) Tree[V] {
	var level []*node[V]
	items := make([]Item[V], 0, fanout)
	end := func() {
		n := &node[V]{items: slices.Clone(items)}
		n.count = n.sum()
		level = append(level, n)
		items = items[:0]
	}
	for it := range entries {
		if len(items) == fanout {
			end()
		}
		items = append(items, it)
	}
	if len(items) > 0 {
		end()
	}
	for len(level) > 1 {
		var above []*node[V]
		for children := range slices.Chunk(level, fanout) {
			n := &node[V]{children: slices.Clone(children)}
			for _, c := range children {
				n.low = append(n.low, c.lowest())
			}
			n.count = n.sum()
			above = append(above, n)
		}
		level = above
	}
	if len(level) == 0 {
		return Tree[V]{}
	}
	return Tree[V]{level[0]}
}

// Len returns how many entries count.
func (t Tree[V]) Len() int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// Get returns the entry of key.
func (t Tree[V]) Get(key []byte) (V, bool) {
	n := t.root
	for n != nil {
		if n.leaf() {
			if i, ok := n.find(key); ok {
				return n.items[i].Value, true
			}
			break
		}
		n = n.children[n.child(key)]
	}
	var none V
	return none, false
}

// rank returns how many entries before key count.
func (t Tree[V]) rank(key []byte) int {
	rank := 0
	for n := t.root; n != nil; {
		if n.leaf() {
			i, _ := n.find(key)
			for _, it := range n.items[:i] {
				rank += int(it.Weight)
			}
			break
		}
		i := n.child(key)
		for _, c := range n.children[:i] {
			rank += c.count
		}
		n = n.children[i]
	}
	return rank
}

// Count returns how many entries in [from, to) count. A nil to is after all keys.
func (t Tree[V]) Count(from, to []byte) int {
	end := t.Len()
	if to != nil {
		end = t.rank(to)
	}
	return max(0, end-t.rank(from))
}

// All iterates over the entries in [from, to) in order, those that do not count among
// them. A nil to is after all keys.
func (t Tree[V]) All(from, to []byte) iter.Seq[Item[V]] {
	return func(yield func(Item[V]) bool) {
		if t.root != nil {
			t.root.walk(from, to, false, yield)
		}
	}
}

// Live iterates over the entries in [from, to) that count, in order, and passes by whole
// nodes of others.
func (t Tree[V]) Live(from, to []byte) iter.Seq[Item[V]] {
	return func(yield func(Item[V]) bool) {
		if t.root != nil {
			t.root.walk(from, to, true, yield)
		}
	}
}

func (n *node[V]) walk(from, to []byte, live bool, yield func(Item[V]) bool) bool {
	if live && n.count == 0 {
		return true
	}
	if n.leaf() {
		i, _ := n.find(from)
		for _, it := range n.items[i:] {
			if to != nil && bytes.Compare(it.Key, to) >= 0 {
				return false
			}
			if (!live || it.Weight != 0) && !yield(it) {
				return false
			}
		}
		return true
	}
	for i := n.child(from); i < len(n.children); i++ {
		if to != nil && bytes.Compare(n.low[i], to) >= 0 {
			return false
		}
		if !n.children[i].walk(from, to, live, yield) {
			return false
		}
		from = nil // the smallest key: the next children are walked from their start
	}
	return true
}

// Bounds turns a range as etcd writes it into [from, to): no end is the key alone, an end of
// one zero byte is everything from the key on, for which to is nil.
func Bounds(key, end []byte) (from, to []byte) {
	switch {
	case len(end) == 0:
		return key, append(slices.Clip(slices.Clone(key)), 0)
	case len(end) == 1 && end[0] == 0:
		return key, nil
	}
	return key, end
}

// PrefixEnd returns the first key after all that begin with prefix, or nil if there is none.
func PrefixEnd(prefix string) []byte {
	key := []byte(prefix)
	for i := len(key) - 1; i >= 0; i-- {
		if key[i]++; key[i] != 0 {
			return key[:i+1]
		}
	}
	return nil
}
