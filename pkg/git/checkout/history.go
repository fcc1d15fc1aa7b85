package checkout

import (
	"context"
	"maps"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/corebox-os/corebox/pkg/git/remote"
)

// A history has the commits that lead to the head, but not to an earlier commit.
type history struct {
	commits map[plumbing.Hash]*object.Commit
	// children counts each commit's children among commits. It also has the parents at which the two histories meet.
	children map[plumbing.Hash]int
	depths   map[plumbing.Hash]int // the head has 1
	// meets says that the histories have a commit in common, so the server knows the earlier one.
	meets bool
}

func fetchHistory(ctx context.Context, r remote.Repository, head, earlier string) (history, error) {
	pack, err := r.History(ctx, head, earlier)
	if err != nil {
		return history{}, err
	}
	objects, err := unpack(pack)
	if err != nil {
		return history{}, err
	}
	start := plumbing.NewHash(head)
	h := history{commits: map[plumbing.Hash]*object.Commit{}, children: map[plumbing.Hash]int{}, depths: map[plumbing.Hash]int{start: 1}}
	for queue := []plumbing.Hash{start}; len(queue) > 0; queue = queue[1:] {
		id := queue[0]
		commit, err := object.GetCommit(objects, id)
		if err != nil || id.String() == earlier { // the pack ends where the histories meet
			h.meets = true
			continue
		}
		h.commits[id] = commit
		for _, parent := range commit.ParentHashes {
			if h.children[parent] == 0 {
				h.depths[parent] = h.depths[id] + 1
				queue = append(queue, parent)
			}
			h.children[parent]++
		}
	}
	return h, nil
}

// newest returns commits in the order of git log --date-order: none comes before its children, whatever the clocks have said.
func (h history) newest(head plumbing.Hash, limit int) (commits []*object.Commit) {
	waitsFor := maps.Clone(h.children)
	var ready []*object.Commit
	admit := func(id plumbing.Hash) {
		if h.commits[id] != nil && waitsFor[id] == 0 {
			ready = append(ready, h.commits[id])
		}
	}
	admit(head)
	for len(ready) > 0 && len(commits) < limit {
		slices.SortStableFunc(ready, func(a, b *object.Commit) int { return b.Committer.When.Compare(a.Committer.When) })
		next := ready[0]
		commits, ready = append(commits, next), ready[1:]
		for _, parent := range next.ParentHashes {
			waitsFor[parent]--
			admit(parent)
		}
	}
	return commits
}
