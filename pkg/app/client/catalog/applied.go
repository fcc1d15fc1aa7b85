package catalog

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Declaration is what a directory says of a group, besides its next revision.
type Declaration struct {
	Commit plan.Commit `json:"commit,omitzero"`
	// Origin names the directory. Only the same directory may prune the group.
	Origin string `json:"origin,omitempty"`
	// File is the group's config in that directory.
	File string `json:"file,omitempty"`
}

// Applied is the record of a group that was made or taken over from a directory, or whose file holds nodes back. It outlasts
// the group's deletion, so that an older directory cannot bring the group back unasked.
type Applied struct {
	// Declaration is the last one. Its Commit stays if a directory has none.
	Declaration
	// IsSuperseded says that a directory without a commit has stored a revision since that Commit.
	IsSuperseded bool `json:"superseded,omitempty"`
	// Hold has the nodes that only a file holds back. A later file can release only those.
	Hold []string `json:"hold,omitempty"`
	// Commits has the commit that each revision of the history was stored from, by number.
	Commits map[int]plan.Commit `json:"commits,omitempty"`
	// CommitDigest is the config that the last commit has had, also if that was no new revision. FollowedDigest is the same
	// for the last commit that the cluster has fetched itself.
	CommitDigest   string `json:"commitDigest,omitempty"`
	FollowedDigest string `json:"followedDigest,omitempty"`
	// IsDisowned says that another command has created the group, and no directory has taken it over since.
	IsDisowned bool `json:"disowned,omitempty"`
}

func appliedKey(group string) keyspace.Key[*Applied] {
	return keyspace.Key[*Applied](keys.Applied(group))
}

// Applied returns the record of a group. isOwned says that --prune may delete the group.
// A damaged record counts as none: the group's deployer can write it, and must not hold up other groups.
func (c *Catalog) Applied(ctx context.Context, group string) (_ Applied, isOwned bool, err error) {
	a, err := c.store.getOnce(ctx, appliedKey(group))
	if a == nil {
		return Applied{}, false, err
	}
	return *a, !a.IsDisowned, nil
}

// originWrites keeps the record of a draft's group up to date. history is nil if the draft becomes no revision.
func (c *Catalog) originWrites(ctx context.Context, d Draft, history []rollout.Revision) ([]keyspace.Write, error) {
	createsByHand := d.Declaration == nil && d.Text != nil && c.InEffect(d.Group).Digest == ""
	hasHolds := len(d.Strategy.Hold)+len(d.follows.Strategy.Hold) > 0
	if d.Declaration == nil && !createsByHand && !hasHolds {
		return nil, nil
	}
	next := Applied{IsDisowned: true}
	if !createsByHand || d.Number > 1 { // otherwise a record can only be left from a group that was erased
		old, isOwned, err := c.Applied(ctx, d.Group)
		if err != nil {
			return nil, err
		}
		next = old
		next.IsDisowned = createsByHand || !isOwned
	}
	if d.Declaration != nil {
		next = next.after(*d.Declaration, d.Number, history)
	}
	if d.Declaration != nil && d.Declaration.Commit.ID != "" {
		next.CommitDigest = d.Digest
		if c.IsFollowing {
			next.FollowedDigest = d.Digest
		}
	}
	if d.heldByFile != nil {
		next.Hold = *d.heldByFile
	}
	next.Hold = slices.DeleteFunc(slices.Clone(next.Hold), func(node string) bool { return !slices.Contains(d.Strategy.Hold, node) })
	if next.IsDisowned && next.Commit.ID == "" && len(next.Hold) == 0 { // it says no more than its absence
		return []keyspace.Write{appliedKey(d.Group).Delete()}, nil
	}
	put := appliedKey(d.Group).Put(&next)
	if slices.Equal(put.ValueBytes(), c.store.values[keys.Applied(d.Group)]) {
		return nil, nil
	}
	return []keyspace.Write{put}, nil
}

// takeFileOptions is TakeOptions for the options of a file, whose hold replaces only that of an earlier file.
func (c *Catalog) takeFileOptions(ctx context.Context, d *Draft, o project.Options) error {
	before := d.Strategy.Hold
	d.TakeOptions(o)
	if o.Hold == nil {
		return nil
	}
	applied, _, err := c.Applied(ctx, d.Group)
	if err != nil {
		return err
	}
	byHand := without(before, applied.Hold)
	d.heldByFile = new(without(*o.Hold, byHand))
	d.Strategy.Hold = slices.Sorted(slices.Values(slices.Concat(*d.heldByFile, byHand)))
	return nil
}

func without(nodes, others []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return slices.Contains(others, node) })
}

func (a Applied) after(d Declaration, number int, history []rollout.Revision) Applied {
	a.Origin, a.File, a.IsDisowned = d.Origin, d.File, false
	if d.Commit.ID == "" {
		if history != nil && a.Commit.ID != "" {
			a.IsSuperseded = true
		}
		return a
	}
	a.Commit, a.IsSuperseded = d.Commit, false
	if history == nil {
		return a
	}
	commits := map[int]plan.Commit{number: d.Commit}
	for _, r := range history {
		if commit, isRecorded := a.Commits[r.Number]; isRecorded && r.Number != number {
			commits[r.Number] = commit
		}
	}
	a.Commits = commits
	return a
}

// MarkApplied records that a directory has some groups just as the cluster has them.
func (w Writer) MarkApplied(ctx context.Context, c *Catalog, unchanged []Draft) error {
	var all []keyspace.Write
	for _, d := range unchanged {
		ops, err := c.originWrites(ctx, d, nil)
		if err != nil {
			return err
		}
		all = append(all, ops...)
	}
	for some := range slices.Chunk(all, maxOps) {
		if err := w.commit(ctx, "record the commit", nil, some...); err != nil {
			return err
		}
	}
	return nil
}

// RestoreApplied stores the record that a lost cluster has had of a group, unless the group has one.
func (w Writer) RestoreApplied(ctx context.Context, group string, saved []byte) error {
	a, _ := appliedKey(group).Decode(saved)
	if a == nil {
		return nil // as in Applied
	}
	a.Commits, a.Hold = nil, nil // those revisions and nodes are lost
	return w.create(ctx, "restore the commit of group "+group, appliedKey(group), a)
}
