package checkout

import (
	"context"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"

	"github.com/corebox-os/corebox/pkg/git/remote"
)

// changesTimeout is short, because the commit does not need its history.
const changesTimeout = time.Minute

// changesSince returns remote.Reply.Changes. It stops at the first commit that it cannot compare with its parents.
func changesSince(ctx context.Context, request remote.Request, head *object.Commit) (changes []remote.Change) {
	if !plumbing.IsHash(request.Since) || request.Since == request.Head {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, changesTimeout)
	defer cancel()
	commits, depth := commitsSince(ctx, request, head)
	if len(commits) == 0 {
		return nil
	}
	pack, err := request.Repository.Trees(ctx, request.Head, depth+1) // with their parents
	if err != nil {
		return nil
	}
	objects, err := unpack(pack)
	if err != nil {
		return nil
	}
	d := differ{objects: objects}
	for _, commit := range commits {
		paths, err := d.changedBy(commit)
		if err != nil {
			break
		}
		changes = append(changes, remote.Change{Commit: describe(commit), Paths: paths})
	}
	return changes
}

// commitsSince also returns the depth that a fetch needs to have them all.
func commitsSince(ctx context.Context, request remote.Request, head *object.Commit) (commits []*object.Commit, depth int) {
	if slices.Equal(head.ParentHashes, []plumbing.Hash{plumbing.NewHash(request.Since)}) {
		return []*object.Commit{head}, 1
	}
	h, err := fetchHistory(ctx, request.Repository, request.Head, request.Since)
	if err != nil || !h.meets {
		return []*object.Commit{head}, 1
	}
	commits = h.newest(head.Hash, remote.MaxChanges)
	for _, commit := range commits {
		depth = max(depth, h.depths[commit.Hash])
	}
	return commits, depth
}

// A differ compares commits with their parents. It counts the differences, because a small tree can name one object very often.
type differ struct {
	objects     storer.EncodedObjectStorer
	differences int
}

func (d *differ) changedBy(commit *object.Commit) ([]string, error) {
	versions := []object.TreeEntry{{Mode: filemode.Dir, Hash: commit.TreeHash}}
	for _, id := range commit.ParentHashes {
		parent, err := object.GetCommit(d.objects, id)
		if err != nil {
			return nil, err
		}
		versions = append(versions, object.TreeEntry{Mode: filemode.Dir, Hash: parent.TreeHash})
	}
	return d.compare("", versions)
}

// compare takes what a commit has at a path, and then what each parent has there. A zero entry is nothing.
func (d *differ) compare(name string, versions []object.TreeEntry) (paths []string, err error) {
	if slices.Contains(versions[1:], versions[0]) {
		return nil, nil
	}
	d.differences++
	if d.differences > maxFiles || len(name) > maxPath {
		return nil, errTooMany
	}
	files := slices.Clone(versions)
	children := map[string][]object.TreeEntry{}
	for i, version := range versions {
		if version.Mode != filemode.Dir {
			continue
		}
		files[i] = object.TreeEntry{}
		tree, err := object.GetTree(d.objects, version.Hash)
		if err != nil {
			return nil, err
		}
		for _, entry := range tree.Entries {
			if children[entry.Name] == nil {
				children[entry.Name] = make([]object.TreeEntry, len(versions))
			}
			children[entry.Name][i] = entry
		}
	}
	isFile := slices.ContainsFunc(files, func(file object.TreeEntry) bool { return file.Mode != filemode.Empty })
	if isFile && !slices.Contains(files[1:], files[0]) {
		paths = append(paths, name)
	}
	for _, child := range slices.Sorted(maps.Keys(children)) {
		below, err := d.compare(path.Join(name, child), children[child])
		if err != nil {
			return nil, err
		}
		paths = append(paths, below...)
	}
	return paths, nil
}
