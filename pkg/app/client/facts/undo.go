package facts

import (
	"context"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The undoing of a restore is a restore too, from the data that the first has displaced. So it can be undone in turn.

// after returns the group's revisions after a number that were not reverted, oldest first.
func (r *restoration) after(number int) []rollout.Revision {
	state := r.Catalog.Rollouts[r.group]
	return slices.DeleteFunc(slices.Clone(r.Catalog.Groups[r.group].Revisions), func(old rollout.Revision) bool {
		return old.Number <= number || state.HasReverted(old)
	})
}

// restoresAfter is after with only the restores.
func (r *restoration) restoresAfter(ctx context.Context, number int) plan.Restores {
	return slices.DeleteFunc(r.after(number), func(old rollout.Revision) bool {
		return r.Catalog.CauseOf(ctx, r.group, old).Verb != string(plan.Restore)
	})
}

// restoreToUndo returns the restore that the operator has named, or the last.
func (r *restoration) restoreToUndo(ctx context.Context) (restore rollout.Revision, err error) {
	all, number := r.restoresAfter(ctx, 0), r.change.Intent.Revision
	restore, err = all.ToUndo(r.Catalog.Words, r.group, number)
	if err != nil || number != 0 {
		return restore, err
	}
	for _, other := range slices.Backward(all[:len(all)-1]) {
		if _, err := r.displacedBy(ctx, other); err == nil {
			command := r.Catalog.Words.Quote("restore", r.group, "--undo", "--revision", strconv.Itoa(other.Number))
			names := english.WordSeries(r.Catalog.CauseOf(ctx, r.group, other).Services, "and")
			r.notef("%s would bring back the data of %s from before %s, unless that copy was deleted", command, names, runs.Format(other.Time))
		}
	}
	return restore, nil
}

// displacedBy returns the revision that was in effect before a restore, unless an undo has taken the data of that back into use.
func (r *restoration) displacedBy(ctx context.Context, restore rollout.Revision) (rollout.Revision, error) {
	displaced, _ := r.Catalog.Groups[r.group].Find(r.Catalog.CauseOf(ctx, r.group, restore).Displaced)
	return displaced, r.restoresAfter(ctx, restore.Number).CheckDisplaced(restore, displaced)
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
	r.notef("the data of %s and revision %d come back, as they were before the restore of %s", english.WordSeries(r.restored, "and"), displaced.Number, runs.Format(restore.Time))
	if restore.Is(r.Catalog.InEffect(r.group)) {
		r.project = then
	} else if err := r.rewind(ctx, rewindable(then), r.overrides().Downgrade, then.Manifest.Source); err != nil {
		return err
	}
	for _, name := range r.restored {
		if before, now := records.DataNodeIn(displaced, name), records.DataNodeIn(restore, name); before != now {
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
	r.recallConfinement(ctx, restore, displaced)
	for _, name := range r.restored {
		r.change.Arrivals = append(r.change.Arrivals, plan.Arrival{Service: name, Origin: "the restore of " + runs.Format(restore.Time)})
	}
	return r.complete(ctx, plan.OriginOfUndo(restore))
}

// recallConfinement confines the application as it was with the data that comes back. Data of a later restore stays confined.
func (r *restoration) recallConfinement(ctx context.Context, restore, displaced rollout.Revision) {
	r.copyOf = r.Catalog.OriginAt(ctx, r.group, displaced)
	switch {
	case r.copyOf != "" && r.Catalog.IsConfinedAt(ctx, r.group, displaced):
		r.project.Draft.Confinement = catalog.Confine
	case r.copyOf == "" && !r.Catalog.IsConfinedAt(ctx, r.group, displaced) && len(r.restoresAfter(ctx, restore.Number)) == 0:
		r.project.Draft.Confinement = catalog.Release
	}
}

// recall stages nothing for a service that was restored on another node: its earlier node still has the data in place.
func (r *restoration) recall(ctx context.Context, name string, restore, displaced rollout.Revision) error {
	before, after := r.Catalog.DataNodeOrSole(displaced, name), r.Catalog.DataNodeOrSole(restore, name)
	wasBack := slices.ContainsFunc(r.after(restore.Number), func(later rollout.Revision) bool { return r.Catalog.DataNodeOrSole(later, name) == before })
	recall := plan.Recall{
		Application: r.group, Service: name, Restore: restore.Number,
		Before: before, After: after, Now: r.Catalog.DataNodeOrSole(r.Catalog.InEffect(r.group), name),
		IsLost: r.Catalog.IsLost(before), WasBack: wasBack, IsRemoved: r.project.Index(name) < 0,
	}
	if err := recall.Check(r.Catalog.Words); err != nil {
		return err
	}
	if before != after {
		return r.node(r.group, before.Node).CheckData(ctx, name)
	}
	r.change.Requests[name] = transfer.Request{Verb: transfer.Recall, Service: name, Revision: restore.Number}
	return nil
}

// needingData lists the services that need their data where it was before the restore.
func (r *restoration) needingData(displaced rollout.Revision) []string {
	return project.NamesOf(lists.Filter(r.project.Services, func(s project.Service) bool {
		dataNode := records.DataNodeIn(r.Catalog.InEffect(r.group), s.Name)
		hasMoved := dataNode != project.DataNode{} && dataNode != records.DataNodeIn(displaced, s.Name)
		return len(s.Data) > 0 && !hasMoved && !slices.Contains(r.overrides().EmptyVolumes, s.Name)
	}))
}

// moveBack gives the services their earlier nodes. A service with data needs a constraint, or it would stay with the restored copy.
func (r *restoration) moveBack(displaced rollout.Revision) error {
	r.project.Draft.Selector = displaced.Selector
	for _, old := range displaced.Services {
		at := r.project.Index(old.Name)
		if at < 0 {
			continue
		}
		r.project.Manifest.Services[at].Constraints = old.Constraints
		hasChoice := len(r.Catalog.NodesFor(displaced.Selector, project.Placement{Constraints: old.Constraints})) > 1
		if hasChoice && r.project.HasData(old.Name) && old.DataNode != records.DataNodeIn(r.Catalog.InEffect(r.group), old.Name) {
			if err := r.Catalog.Pin(&r.project, []string{old.Name}, old.DataNode.Node); err != nil {
				return err
			}
		}
	}
	r.project.Draft.Text = r.project.Manifest.Encode()
	return nil
}
