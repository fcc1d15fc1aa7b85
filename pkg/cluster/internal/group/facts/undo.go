package facts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/plan"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// The undoing of a restore is a restore too, from the data that the first has displaced. So it can be undone in turn.

// lastRestore leaves out those that were reverted.
func (r *Reader) lastRestore(ctx context.Context, group string) (restore, displaced rollout.Revision, err error) {
	state := r.Rollouts[group]
	for _, restore := range slices.Backward(r.Groups[group].Revisions) {
		cause := r.CauseOf(ctx, group, restore)
		wasReverted := state.Earlier[restore.Number] == rollout.Reverted || restore.Is(state.Target) && !restore.Is(state.Goal())
		if cause.Verb != string(plan.Restore) || wasReverted {
			continue
		}
		displaced, exists := r.Groups[group].Find(cause.Displaced)
		if !exists || displaced.Digest == "" {
			return restore, displaced, fmt.Errorf("the history has nothing that the restore of revision %d has displaced", restore.Number)
		}
		return restore, displaced, nil
	}
	return restore, displaced, fmt.Errorf("the history of %s has no restore to undo", r.Words.Subject(group))
}

func (r *restoration) wantUndo(ctx context.Context) (err error) {
	r.project, err = r.Current(ctx, r.group)
	if err != nil {
		return err
	}
	restore, displaced, err := r.lastRestore(ctx, r.group)
	if err != nil {
		return err
	}
	r.restored = r.CauseOf(ctx, r.group, restore).Services
	r.isWhole = len(r.restored) >= len(r.project.WithBackups())
	for _, name := range r.restored {
		if err := r.recall(ctx, name, restore, displaced); err != nil {
			return err
		}
	}
	text, err := r.Document(ctx, r.group, displaced)
	if err != nil {
		return err
	}
	then, err := r.ProjectOf(ctx, r.Draft(r.group, text))
	if err != nil {
		return err
	}
	r.notef("the data of %s and revision %d come back, as they were before the restore of %s", strings.Join(r.restored, " and "), displaced.Number, runs.Format(restore.Time))
	if restore.Is(r.InEffect(r.group)) {
		r.project = then
	} else if err := r.rewind(ctx, rewindable(then), r.overrides().Downgrade, then.Manifest.Source); err != nil {
		return err
	}
	for _, name := range r.restored {
		if before, now := records.HomeIn(displaced, name), records.HomeIn(restore, name); before != now {
			r.notef("service %s returns to %s; what it has written since the restore stays on %s", name, before.Node, now.Node)
		}
	}
	if len(r.change.Requests) < len(r.restored) {
		if err := r.moveBack(displaced); err != nil {
			return err
		}
	}
	for name, request := range r.change.Requests {
		request.Names = r.needingData(displaced)
		r.change.Requests[name] = request
	}
	r.skipKnownMigrations(ctx)
	origins := map[string]string{}
	for _, name := range r.restored {
		origins[name] = "the restore of " + runs.Format(restore.Time)
	}
	return r.complete(ctx, fmt.Sprintf("before revision %d", restore.Number), origins)
}

// recall stages nothing for a service that was restored on another node: its earlier node still has the data in place.
func (r *restoration) recall(ctx context.Context, name string, restore, displaced rollout.Revision) error {
	before, after := records.HomeIn(displaced, name), records.HomeIn(restore, name)
	switch {
	case before == project.Home{}:
		return fmt.Errorf("service %s had no data before the restore", name)
	case r.IsLost(before):
		return fmt.Errorf("the earlier data of service %s is on %s, which is down or gone", name, before.Node)
	case records.HomeIn(r.InEffect(r.group), name) != after:
		return fmt.Errorf("service %s has left %s since the restore; move it back first", name, after.Node)
	case before == after:
		r.change.Requests[name] = transfer.Request{Verb: transfer.Recall, Service: name, Revision: restore.Number}
	case !r.IsOf050(before.Node):
		_, err := r.Call(ctx, r.group, before.Node, transfer.Request{Verb: transfer.Recall, Service: name})
		return err
	}
	return nil
}

// needingData lists the services that need their data where it was before the restore.
func (r *restoration) needingData(displaced rollout.Revision) (names []string) {
	for _, s := range r.project.Services {
		home := records.HomeIn(r.InEffect(r.group), s.Name)
		hasMoved := home != project.Home{} && home != records.HomeIn(displaced, s.Name)
		if len(s.Data) > 0 && !hasMoved && !slices.Contains(r.overrides().EmptyVolumes, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// moveBack gives the services their earlier nodes. One with data needs a constraint, or it would stay with the restored copy.
func (r *restoration) moveBack(displaced rollout.Revision) error {
	r.project.Draft.Selector = displaced.Selector
	for _, old := range displaced.Services {
		at := r.project.Index(old.Name)
		if at < 0 {
			continue
		}
		r.project.Manifest.Services[at].Constraints = old.Constraints
		hasChoice := len(r.NodesFor(displaced.Selector, project.Placement{Constraints: old.Constraints})) > 1
		if hasChoice && r.project.HasData(old.Name) && old.Home != records.HomeIn(r.InEffect(r.group), old.Name) {
			if err := r.Pin(&r.project, []string{old.Name}, old.Home.Node); err != nil {
				return err
			}
		}
	}
	r.project.Draft.Text = r.project.Manifest.Encode()
	return nil
}
