package catalog

import (
	"cmp"
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// This file says what each revision of a group has changed.

// A PastRevision is an entry of a group's history.
type PastRevision struct {
	rollout.Revision
	Phase rollout.Phase
	// Commit is set if it was stored from a directory in a Git repository.
	Commit plan.Commit
	// Changes are those from the last completed revision before it. A config for nodes has none, and neither has a damaged project.
	Changes []plan.ServiceChange
}

// MarshalJSON adds the keys of the entry to those of its revision.
func (p PastRevision) MarshalJSON() ([]byte, error) {
	type plain rollout.Revision
	return codec.Revision.Encode(struct {
		plain
		Phase   rollout.Phase        `json:"phase"`
		Changes []plan.ServiceChange `json:"changes,omitempty"`
		Commit  plan.Commit          `json:"commit,omitzero"`
	}{plain(p.Revision), p.Phase, p.Changes, p.Commit})
}

// PastRevisions returns a group's history, from its oldest revision on.
func (c *Catalog) PastRevisions(ctx context.Context, name string) ([]PastRevision, error) {
	group, state, err := c.History(name)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(group.Revisions, func(r rollout.Revision) bool { return len(r.Services) > 0 }) {
		c.PastServices(ctx, name) // which reads all definitions at once
	}
	applied, _, err := c.Applied(ctx, name)
	if err != nil {
		return nil, err
	}
	var all []PastRevision
	var before plan.State
	isBeforeKnown := len(group.Revisions) > 0 && group.Revisions[0].Number == 1 // the history forgets its oldest revisions
	for _, r := range group.Revisions {
		past := PastRevision{Revision: r, Commit: applied.Commits[r.Number], Phase: cmp.Or(state.History.Earlier[r.Number], "pending")}
		if r.Is(state.Target) {
			past.Phase = state.Phase
		}
		var after plan.State
		var damage error
		if len(r.Services) > 0 {
			after, damage = c.StateAt(ctx, name, r)
		}
		switch {
		case damage != nil:
		case isBeforeKnown:
			past.Changes = plan.ChangesBetween(before, after)
		default:
			past.Changes = plan.ImagesOf(after)
		}
		if c.WasDone(name, r) {
			before, isBeforeKnown = after, damage == nil
		}
		all = append(all, past)
	}
	return all, c.Err()
}
