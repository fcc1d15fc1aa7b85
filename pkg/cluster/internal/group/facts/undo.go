package facts

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/plan"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// The undoing of a restore is a restore too, from the data that the first has displaced. So it can be undone in turn.

// originOfUndo is in the note of a revision that undoes the restore of another.
func originOfUndo(restore rollout.Revision) string {
	return fmt.Sprint("before revision ", restore.Number)
}

// after returns the group's revisions after a number that were not reverted, oldest first.
func (r *restoration) after(number int) []rollout.Revision {
	state := r.Catalog.Rollouts[r.group]
	return slices.DeleteFunc(slices.Clone(r.Catalog.Groups[r.group].Revisions), func(old rollout.Revision) bool {
		wasReverted := state.Earlier[old.Number] == rollout.Reverted || old.Is(state.Target) && !old.Is(state.Goal())
		return old.Number <= number || wasReverted
	})
}

// restoresAfter is after with only the restores.
func (r *restoration) restoresAfter(ctx context.Context, number int) []rollout.Revision {
	return slices.DeleteFunc(r.after(number), func(old rollout.Revision) bool {
		return r.Catalog.CauseOf(ctx, r.group, old).Verb != string(plan.Restore)
	})
}

// restoreToUndo returns the one that the operator has named, or the last.
func (r *restoration) restoreToUndo(ctx context.Context) (restore rollout.Revision, err error) {
	all, number := r.restoresAfter(ctx, 0), r.change.Intent.Revision
	if number != 0 {
		named, exists := rollout.Group{Revisions: all}.Find(number)
		if !exists {
			const format = "revision %d of %s is no restore, was reverted, or has left the history; see %s"
			return restore, fmt.Errorf(format, number, r.Catalog.Words.Subject(r.group), r.Catalog.Words.Quote("history", r.group))
		}
		return named, nil
	}
	if len(all) == 0 {
		return restore, fmt.Errorf("the history of %s has no restore to undo", r.Catalog.Words.Subject(r.group))
	}
	for _, other := range slices.Backward(all[:len(all)-1]) {
		if _, err := r.displacedBy(ctx, other); err == nil {
			command := r.Catalog.Words.Quote("restore", r.group, "--undo", "--revision", strconv.Itoa(other.Number))
			names := strings.Join(r.Catalog.CauseOf(ctx, r.group, other).Services, " and ")
			r.notef("%s would bring back the data of %s from before %s, unless that copy was deleted", command, names, runs.Format(other.Time))
		}
	}
	return all[len(all)-1], nil
}

// displacedBy returns the revision that was in effect before a restore, unless an undo has taken the data of that back into use.
func (r *restoration) displacedBy(ctx context.Context, restore rollout.Revision) (rollout.Revision, error) {
	displaced, exists := r.Catalog.Groups[r.group].Find(r.Catalog.CauseOf(ctx, r.group, restore).Displaced)
	if !exists || displaced.Digest == "" {
		return displaced, fmt.Errorf("the history has nothing that the restore of revision %d has displaced", restore.Number)
	}
	for _, later := range r.restoresAfter(ctx, restore.Number) {
		if strings.Contains(later.Note, originOfUndo(restore)+",") {
			return displaced, fmt.Errorf("revision %d has already brought back what revision %d had displaced; if a later restore has displaced that data again, undo that one", later.Number, restore.Number)
		}
	}
	return displaced, nil
}

func (r *restoration) wantUndo(ctx context.Context) (err error) {
	r.project, err = r.Catalog.Current(ctx, r.group)
	if err != nil {
		return err
	}
	restore, err := r.restoreToUndo(ctx)
	if err != nil {
		return err
	}
	displaced, err := r.displacedBy(ctx, restore)
	if err != nil {
		return err
	}
	r.restored = r.Catalog.CauseOf(ctx, r.group, restore).Services
	r.Catalog.AddWriters(r.group, r.restored...)
	r.isWhole = len(r.restored) >= len(r.project.WithBackups())
	for _, name := range r.restored {
		if err := r.recall(ctx, name, restore, displaced); err != nil {
			return err
		}
	}
	text, err := r.Catalog.Document(ctx, r.group, displaced)
	if err != nil {
		return err
	}
	then, err := r.Catalog.ProjectOf(ctx, r.Catalog.Draft(r.group, text))
	if err != nil {
		return err
	}
	r.notef("the data of %s and revision %d come back, as they were before the restore of %s", strings.Join(r.restored, " and "), displaced.Number, runs.Format(restore.Time))
	if restore.Is(r.Catalog.InEffect(r.group)) {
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
	for _, name := range r.restored {
		r.change.Arrivals = append(r.change.Arrivals, plan.Arrival{Service: name, Origin: "the restore of " + runs.Format(restore.Time)})
	}
	return r.complete(ctx, originOfUndo(restore))
}

// recall stages nothing for a service that was restored on another node: its earlier node still has the data in place.
func (r *restoration) recall(ctx context.Context, name string, restore, displaced rollout.Revision) error {
	before, after := r.Catalog.HomeOrSole(displaced, name), r.Catalog.HomeOrSole(restore, name)
	isRestoredAgain := slices.ContainsFunc(r.restoresAfter(ctx, restore.Number), func(later rollout.Revision) bool {
		return slices.Contains(r.Catalog.CauseOf(ctx, r.group, later).Services, name)
	})
	wasBack := slices.ContainsFunc(r.after(restore.Number), func(later rollout.Revision) bool { return r.Catalog.HomeOrSole(later, name) == before })
	switch {
	case r.project.Index(name) < 0:
		return fmt.Errorf("service %s has been removed since the restore; deploy it again first", name)
	case before == project.Home{}:
		return fmt.Errorf("service %s had no data before the restore", name)
	case r.Catalog.IsLost(before):
		return fmt.Errorf("the earlier data of service %s is on %s, which is down or gone", name, before.Node)
	case r.Catalog.HomeOrSole(r.Catalog.InEffect(r.group), name) != after:
		return fmt.Errorf("service %s has left %s since the restore; move it back first", name, after.Node)
	case before != after && wasBack:
		return fmt.Errorf("service %s has been on %s again since the restore, which has set its earlier data aside there; %s lists that copy", name, before.Node, r.Catalog.Words.Quote("leftovers", r.group))
	case before == after && isRestoredAgain && r.Catalog.TakesNoBackups(before.Node):
		return fmt.Errorf("the release of %s keeps a record only of the last restore of service %s, so it cannot undo that of revision %d", before.Node, name, restore.Number)
	case before == after:
		r.change.Requests[name] = transfer.Request{Verb: transfer.Recall, Service: name, Revision: restore.Number}
	case !r.Catalog.IsOf050(before.Node):
		return r.node(r.group, before.Node).CheckData(ctx, name)
	}
	return nil
}

// needingData lists the services that need their data where it was before the restore.
func (r *restoration) needingData(displaced rollout.Revision) (names []string) {
	for _, s := range r.project.Services {
		home := records.HomeIn(r.Catalog.InEffect(r.group), s.Name)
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
		hasChoice := len(r.Catalog.NodesFor(displaced.Selector, project.Placement{Constraints: old.Constraints})) > 1
		if hasChoice && r.project.HasData(old.Name) && old.Home != records.HomeIn(r.Catalog.InEffect(r.group), old.Name) {
			if err := r.Catalog.Pin(&r.project, []string{old.Name}, old.Home.Node); err != nil {
				return err
			}
		}
	}
	r.project.Draft.Text = r.project.Manifest.Encode()
	return nil
}
