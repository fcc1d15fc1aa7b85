package watch

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A compaction may come before a stream has had its turn to send what preceded it. A watcher
// that was up to date is then spared: it gets those changes from a copy of the history's end.
// One that lacks more than this is slow, and is cancelled.
const (
	maxSparedVersions = 10 * maxVersions
	maxSparedBytes    = 8 * maxBytes
)

// A history is all changes of the revisions from first to last.
type history struct {
	versions    []*mvcc.Version
	first, last int64
}

// spare runs under the lock, when the view after old has compacted up to oldest.
func (h *Hub) spare(old *mvcc.View, oldest int64) {
	var waiting []*Watcher
	from := oldest
	for g := range h.ranges.all() {
		for _, w := range g.watchers {
			readsHistory := w.queued && w.spared == nil && !w.Behind()
			if readsHistory && w.first < oldest {
				waiting = append(waiting, w)
				from = min(from, w.first)
			}
		}
	}
	if len(waiting) == 0 {
		return
	}
	end := historyEnd(old, max(from, old.Oldest()))
	for _, w := range waiting {
		if w.first >= end.first {
			w.spared = end
		}
	}
}

// historyEnd copies the newest whole revisions, from one that the view has, within the limits.
func historyEnd(view *mvcc.View, from int64) *history {
	versions, _ := view.Changes(from) // it is not compacted
	start, size := len(versions), 0
	for start > 0 && len(versions)-start < maxSparedVersions && size < maxSparedBytes {
		start--
		size += versions[start].Size()
	}
	if start > 0 {
		from = versions[start-1].Mod + 1
	}
	all := history{versions: versions[start:]}
	return &history{versions: slices.Clone(all.since(from)), first: from, last: view.Rev}
}

func (h *history) since(rev int64) []*mvcc.Version {
	i, _ := slices.BinarySearchFunc(h.versions, rev, func(v *mvcc.Version, rev int64) int {
		if v.Mod < rev {
			return -1
		}
		return 1
	})
	return h.versions[i:]
}
