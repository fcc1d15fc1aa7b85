package tree

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// model is the plainest thing that does what a Tree does.
type model map[string]Item[int]

func (m model) in(from, to string, live bool) []Item[int] {
	var items []Item[int]
	for key, it := range m {
		if key >= from && (to == "" || key < to) && (!live || it.Weight != 0) {
			items = append(items, it)
		}
	}
	slices.SortFunc(items, func(a, b Item[int]) int { return slices.Compare(a.Key, b.Key) })
	return items
}

func bound(to string) []byte {
	if to == "" {
		return nil
	}
	return []byte(to)
}

func same(t *testing.T, tree Tree[int], m model, from, to string) {
	t.Helper()
	for _, live := range []bool{false, true} {
		got := slices.Collect(tree.All([]byte(from), bound(to)))
		if live {
			got = slices.Collect(tree.Live([]byte(from), bound(to)))
		}
		want := m.in(from, to, live)
		if !slices.EqualFunc(got, want, func(a, b Item[int]) bool {
			return string(a.Key) == string(b.Key) && a.Value == b.Value && a.Weight == b.Weight
		}) {
			t.Fatalf("[%s, %s) live %v holds %d entries, want %d", from, to, live, len(got), len(want))
		}
	}
	if got, want := tree.Count([]byte(from), bound(to)), len(m.in(from, to, true)); got != want {
		t.Fatalf("[%s, %s) counts %d, want %d", from, to, got, want)
	}
}

// check fails when a node's own book-keeping is wrong.
func check(t *testing.T, n *node[int], root bool) (depth int) {
	t.Helper()
	if n == nil {
		return 0
	}
	if n.size() == 0 || n.size() > fanout {
		t.Fatalf("a node holds %d", n.size())
	}
	if n.count != n.sum() {
		t.Fatalf("a node counts %d, holds %d", n.count, n.sum())
	}
	for i, c := range n.children {
		d := check(t, c, false)
		if i > 0 && d != depth {
			t.Fatal("leaves stand at different depths")
		}
		depth = d
		if string(n.low[i]) != string(c.lowest()) {
			t.Fatalf("low is %s, the child's lowest key %s", n.low[i], c.lowest())
		}
	}
	return depth + 1
}

func TestAgainstModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func() string { return fmt.Sprintf("%04d", random.IntN(3000)) }
	type version struct {
		tree Tree[int]
		m    model
	}
	var kept []version
	tree, m := Tree[int]{}, model{}
	for round := range 300 {
		edit := tree.Edit()
		for range random.IntN(200) {
			k := key()
			// Grow at first, shrink in the end.
			if random.IntN(300) > round {
				it := Item[int]{[]byte(k), random.Int(), int32(random.IntN(2))}
				edit.Set(it.Key, it.Value, it.Weight)
				m[k] = it
			} else {
				edit.Delete([]byte(k))
				delete(m, k)
			}
		}
		tree = edit.Tree()
		check(t, tree.root, true)
		if round%10 == 0 {
			tree = Build(tree.All(nil, nil))
			check(t, tree.root, true)
		}
		from, to := key(), key()
		same(t, tree, m, from, to)
		same(t, tree, m, "", "")
		same(t, tree, m, from, "")
		if round%50 == 0 {
			kept = append(kept, version{tree, cloneModel(m)})
		}
	}
	for _, v := range kept { // nothing that came later has touched them
		same(t, v.tree, v.m, "", "")
	}
	for k := range m {
		if got, ok := tree.Get([]byte(k)); !ok || got != m[k].Value {
			t.Fatalf("Get(%s) = %d, %v", k, got, ok)
		}
	}
	if _, ok := tree.Get([]byte("none")); ok {
		t.Error("Get finds a key that is not there")
	}
}

func cloneModel(m model) model {
	c := model{}
	for k, v := range m {
		c[k] = v
	}
	return c
}

func TestInOrderFillsNodes(t *testing.T) {
	edit := Tree[int]{}.Edit()
	for i := range fanout * fanout {
		edit.Set(fmt.Appendf(nil, "%08d", i), i, 1)
	}
	tree := edit.Tree()
	leaves := 0
	for range tree.root.children {
		leaves++
	}
	if leaves > fanout+1 || tree.Len() != fanout*fanout {
		t.Errorf("%d entries stand in %d leaves", tree.Len(), leaves)
	}
}

func BenchmarkSet(b *testing.B) {
	edit := Tree[int]{}.Edit()
	for i := range 1_000_000 {
		edit.Set(fmt.Appendf(nil, "%08d", i), i, 1)
	}
	tree := edit.Tree()
	random := rand.New(rand.NewPCG(1, 2))
	keys := make([][]byte, 4096)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "%08d", random.IntN(1_000_000))
	}
	b.ResetTimer()
	for i := range b.N {
		edit := tree.Edit()
		edit.Set(keys[i%len(keys)], i, 1)
		tree = edit.Tree()
	}
}
