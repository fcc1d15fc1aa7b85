package mvcc

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// index links the versions of each key, which come in the order of their revisions, and
// returns the tree of the newest.
func index(versions []*Version) tree.Tree[*Version] {
	if len(versions) == 0 {
		return tree.Tree[*Version]{}
	}
	common := versions[0].Key()
	for _, v := range versions {
		for !bytes.HasPrefix(v.Key(), common) {
			common = common[:len(common)-1]
		}
	}
	sorted := make([]entry, len(versions))
	for i := range versions {
		sorted[i].at = i
	}
	byKey(versions, sorted, len(common))
	return tree.Build(func(yield func(tree.Item[*Version]) bool) {
		for i, e := range sorted {
			v := versions[e.at]
			if i+1 < len(sorted) {
				if next := versions[sorted[i+1].at]; bytes.Equal(next.Key(), v.Key()) {
					next.prev.Store(v)
					continue
				}
			}
			if !yield(tree.Item[*Version]{Key: v.Key(), Value: v, Weight: v.weight()}) {
				return
			}
		}
	})
}

// An entry stands for a version while they are sorted.
type entry struct {
	next uint64 // eight bytes of the key, zeros behind its end
	at   int    // in versions
}

// byKey sorts by key, and the versions of one key by age. All have the first bytes in common.
// It compares eight bytes at a time, which stand in the entries: looking at a million keys
// again and again takes most of a start otherwise.
func byKey(versions []*Version, entries []entry, common int) {
	longer := false
	for i, e := range entries {
		var next [8]byte
		key := versions[e.at].Key()
		if len(key) > common {
			longer = true
			copy(next[:], key[common:])
		}
		entries[i].next = binary.BigEndian.Uint64(next[:])
	}
	if len(entries) < 12 || !longer {
		slices.SortFunc(entries, func(a, b entry) int {
			return cmp.Or(bytes.Compare(versions[a.at].Key(), versions[b.at].Key()), cmp.Compare(a.at, b.at))
		})
		return
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.next, b.next) })
	for len(entries) > 0 {
		same := 1
		for same < len(entries) && entries[same].next == entries[0].next {
			same++
		}
		if same > 1 {
			byKey(versions, entries[:same], common+8)
		}
		entries = entries[same:]
	}
}
