// Package rewrite estimates the memory that bbolt takes to store a compaction, and divides one that
// would take too much. Packages server and snapshot flush between the parts.
package rewrite

import "github.com/corebox-os/corebox/pkg/kv/internal/mvcc"

// Cost estimates the bytes of the pages that a flush has in memory to delete versions. They may be
// all over the file, and each then has its page and a neighbour written anew.
func Cost(versions, bytes int64) int64 { return versions*4096 + 2*bytes }

// Steps returns ascending revisions on the way to a compaction at rev, each about a Cost of most
// after the one before.
func Steps(view *mvcc.View, rev, most int64) (steps []int64) {
	changes, err := view.Changes(view.Compacted + 1)
	if err != nil || rev > view.Rev {
		return nil
	}
	var cost, last int64
	for _, v := range changes {
		if v.Mod >= rev {
			break
		}
		if v.Mod == last { // a step cannot divide a revision
			continue
		}
		if old := v.Prev(); old != nil {
			cost += Cost(1, int64(old.Size()))
		}
		if v.Deleted() {
			cost += Cost(1, int64(v.Size()))
		}
		if cost >= most {
			steps, cost, last = append(steps, v.Mod), 0, v.Mod
		}
	}
	return steps
}
