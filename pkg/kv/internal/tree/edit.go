package tree

import (
	"bytes"
	"slices"
)

// An Edit makes many changes to a tree and copies each node only once. The tree it began
// with stays as it was.
type Edit[V any] struct {
	root *node[V]
	mark *mark
}

// A mark tells the nodes that an edit made, and may change in place, from all others. It
// has a size so that no two have the same address.
type mark struct{ _ byte }

// Edit begins changes to t.
func (t Tree[V]) Edit() *Edit[V] { return &Edit[V]{root: t.root, mark: new(mark)} }

// Tree returns the tree as it is now. The edit can go on and leaves that tree alone.
func (e *Edit[V]) Tree() Tree[V] {
	e.mark = new(mark)
	return Tree[V]{e.root}
}

// own returns n or, when n belongs to a tree that somebody may read, a copy of it.
func (e *Edit[V]) own(n *node[V]) *node[V] {
	if n.mark == e.mark {
		return n
	}
	c := &node[V]{count: n.count, mark: e.mark}
	if n.leaf() {
		c.items = slices.Clone(n.items)
	} else {
		c.children, c.low = slices.Clone(n.children), slices.Clone(n.low)
	}
	return c
}

// Set adds or replaces the entry of key. The tree keeps key: it must not change any more.
func (e *Edit[V]) Set(key []byte, value V, weight int32) {
	item := Item[V]{key, value, weight}
	if e.root == nil {
		e.root = &node[V]{items: []Item[V]{item}, count: int(weight), mark: e.mark}
		return
	}
	root, right := e.set(e.root, item)
	if right != nil {
		root = &node[V]{children: []*node[V]{root, right}, low: [][]byte{root.lowest(), right.lowest()}, count: root.count + right.count, mark: e.mark}
	}
	e.root = root
}

// set returns the changed node and, when it had to be split, its right half.
func (e *Edit[V]) set(n *node[V], item Item[V]) (left, right *node[V]) {
	n = e.own(n)
	if n.leaf() {
		i, found := n.find(item.Key)
		if found {
			n.count += int(item.Weight - n.items[i].Weight)
			n.items[i] = item
			return n, nil
		}
		n.items = slices.Insert(n.items, i, item)
		n.count += int(item.Weight)
	} else {
		i := n.child(item.Key)
		before := n.children[i].count
		child, split := e.set(n.children[i], item)
		n.children[i], n.low[i] = child, child.lowest()
		n.count += child.count - before
		if split != nil {
			n.children = slices.Insert(n.children, i+1, split)
			n.low = slices.Insert(n.low, i+1, split.lowest())
			n.count += split.count
		}
	}
	if n.size() <= fanout {
		return n, nil
	}
	// Keys often come in order: splitting off only the last entry then leaves full nodes.
	at := fanout / 2
	if bytes.Equal(n.last(), item.Key) {
		at = fanout
	}
	return n, e.split(n, at)
}

func (n *node[V]) last() []byte {
	if n.leaf() {
		return n.items[len(n.items)-1].Key
	}
	return n.low[len(n.low)-1]
}

// split moves what n holds from index at on to a new node.
func (e *Edit[V]) split(n *node[V], at int) *node[V] {
	right := &node[V]{mark: e.mark}
	if n.leaf() {
		right.items = slices.Clone(n.items[at:])
		clear(n.items[at:])
		n.items = n.items[:at]
	} else {
		right.children, right.low = slices.Clone(n.children[at:]), slices.Clone(n.low[at:])
		clear(n.children[at:])
		clear(n.low[at:])
		n.children, n.low = n.children[:at], n.low[:at]
	}
	right.count = right.sum()
	n.count -= right.count
	return right
}

func (n *node[V]) sum() int {
	sum := 0
	for _, it := range n.items {
		sum += int(it.Weight)
	}
	for _, c := range n.children {
		sum += c.count
	}
	return sum
}

// Delete removes the entry of key, if there is one.
func (e *Edit[V]) Delete(key []byte) {
	if e.root == nil {
		return
	}
	if _, ok := (Tree[V]{e.root}).Get(key); !ok {
		return
	}
	e.root = e.delete(e.root, key)
	for e.root != nil && !e.root.leaf() && len(e.root.children) == 1 {
		e.root = e.root.children[0]
	}
}

// delete removes key, which is there, and returns nil when nothing is left of the node.
func (e *Edit[V]) delete(n *node[V], key []byte) *node[V] {
	n = e.own(n)
	if n.leaf() {
		i, _ := n.find(key)
		n.count -= int(n.items[i].Weight)
		n.items = slices.Delete(n.items, i, i+1)
		if len(n.items) == 0 {
			return nil
		}
		return n
	}
	i := n.child(key)
	before := n.children[i].count
	child := e.delete(n.children[i], key)
	if child == nil {
		n.count -= before
		n.children, n.low = slices.Delete(n.children, i, i+1), slices.Delete(n.low, i, i+1)
		if len(n.children) == 0 {
			return nil
		}
		return n
	}
	n.children[i], n.low[i] = child, child.lowest()
	n.count += child.count - before
	e.merge(n, i)
	return n
}

// merge joins child i with a neighbour when both together fill half a node at the most.
func (e *Edit[V]) merge(n *node[V], i int) {
	if i == len(n.children)-1 {
		i--
	}
	if i < 0 || n.children[i].size()+n.children[i+1].size() > fanout/2 {
		return
	}
	left, right := e.own(n.children[i]), n.children[i+1]
	left.items = append(left.items, right.items...)
	left.children, left.low = append(left.children, right.children...), append(left.low, right.low...)
	left.count += right.count
	n.children[i] = left
	n.children, n.low = slices.Delete(n.children, i+1, i+2), slices.Delete(n.low, i+1, i+2)
}

// Get returns the entry of key with the changes so far.
func (e *Edit[V]) Get(key []byte) (V, bool) { return Tree[V]{e.root}.Get(key) }
