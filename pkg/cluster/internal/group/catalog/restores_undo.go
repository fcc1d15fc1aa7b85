package catalog

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// The undoing of a restore is a restore too, from the data that the first has displaced. So it can be undone in turn.

const inPlaceOf = ", in place of revision "

// restoreNote is also the record of a restore, because every release keeps a revision's note.
func restoreNote(services []string, from string, displaced int) string {
	note := "restore " + strings.Join(services, ", ") + " from " + from
	if displaced == 0 {
		return note
	}
	return fmt.Sprint(note, inPlaceOf, displaced)
}

// parseRestoreNote returns nothing for another note.
func parseRestoreNote(note string) (services []string, displaced int) {
	rest, isRestore := strings.CutPrefix(note, "restore ")
	names, rest, _ := strings.Cut(rest, " from ")
	_, number, _ := strings.Cut(rest, inPlaceOf)
	if !isRestore {
		return nil, 0
	}
	displaced, _ = strconv.Atoi(number) // it may have displaced none
	return strings.Split(names, ", "), displaced
}

// lastRestore leaves out those that were reverted.
func (c *Catalog) lastRestore(group string) (restore, displaced rollout.Revision, err error) {
	state := c.Rollouts[group]
	for _, restore := range slices.Backward(c.Groups[group].Revisions) {
		services, number := parseRestoreNote(restore.Note)
		wasReverted := state.Earlier[restore.Number] == rollout.Reverted || restore.Is(state.Target) && !restore.Is(state.Goal())
		if services == nil || wasReverted {
			continue
		}
		displaced, exists := c.Groups[group].Find(number)
		if !exists || displaced.Digest == "" {
			return restore, displaced, fmt.Errorf("the history has nothing that the restore of revision %d has displaced", restore.Number)
		}
		return restore, displaced, nil
	}
	return restore, displaced, fmt.Errorf("the history of group %s has no restore to undo", group)
}

func homeIn(r rollout.Revision, service string) project.Home {
	for _, p := range r.Services {
		if p.Name == service {
			return p.Home
		}
	}
	return project.Home{}
}

func (r *restoration) planUndo(ctx context.Context) (err error) {
	r.plan, err = r.inEffect(ctx, r.group)
	if err != nil {
		return err
	}
	restore, displaced, err := r.lastRestore(r.group)
	if err != nil {
		return err
	}
	r.Services, _ = parseRestoreNote(restore.Note)
	r.isWhole = len(r.Services) >= len(r.plan.withBackups())
	for _, name := range r.Services {
		if err := r.recall(ctx, name, restore, displaced); err != nil {
			return err
		}
	}
	if err := r.parts(r.group).loadSalt(ctx); err != nil {
		return err
	}
	text, err := r.Document(ctx, r.group, displaced)
	if err != nil {
		return err
	}
	then, err := r.planOf(ctx, r.Catalog.Draft(r.group, text))
	if err != nil {
		return err
	}
	r.sayf("the data of %s and revision %d come back, as they were before the restore of %s", strings.Join(r.Services, " and "), displaced.Number, runs.Format(restore.Time))
	if restore.Is(r.InEffect(r.group)) {
		r.plan = then
	} else if err := r.rewind(then.rewindable(), r.Downgrade, then.manifest.Source); err != nil {
		return err
	}
	for _, name := range r.Services {
		if before, now := homeIn(displaced, name), homeIn(restore, name); before != now {
			r.sayf("service %s returns to %s; what it has written since the restore stays on %s", name, before.Node, now.Node)
		}
	}
	if len(r.requests) < len(r.Services) {
		if err := r.moveBack(displaced); err != nil {
			return err
		}
	}
	for name, request := range r.requests {
		request.Names = r.needingData(displaced)
		r.requests[name] = request
	}
	r.skipKnownMigrations(ctx)
	return r.place(ctx, fmt.Sprintf("before revision %d", restore.Number))
}

// recall stages nothing for a service that was restored on another node: its earlier node still has the data in place.
func (r *restoration) recall(ctx context.Context, name string, restore, displaced rollout.Revision) error {
	before, after := homeIn(displaced, name), homeIn(restore, name)
	switch {
	case before == project.Home{}:
		return fmt.Errorf("service %s had no data before the restore", name)
	case r.IsLost(before):
		return fmt.Errorf("the earlier data of service %s is on %s, which is down or gone", name, before.Node)
	case homeIn(r.InEffect(r.group), name) != after:
		return fmt.Errorf("service %s has left %s since the restore; move it back first", name, after.Node)
	case before == after:
		r.requests[name] = transfer.Request{Verb: transfer.Recall, Service: name, Revision: restore.Number}
	case !r.isOf050(before.Node):
		_, err := r.callOnce(ctx, r.group, before.Node, transfer.Request{Verb: transfer.Recall, Service: name})
		return err
	}
	return nil
}

// needingData lists the services that need their data where it was before the restore.
func (r *restoration) needingData(displaced rollout.Revision) (names []string) {
	for _, s := range r.plan.parts {
		home := homeIn(r.InEffect(r.group), s.Name)
		hasMoved := home != project.Home{} && home != homeIn(displaced, s.Name)
		if len(s.Data) > 0 && !hasMoved && !slices.Contains(r.EmptyVolumes, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// moveBack gives the services their earlier nodes. One with data needs a constraint, or it would stay with the restored copy.
func (r *restoration) moveBack(displaced rollout.Revision) error {
	r.plan.draft.Selector = displaced.Selector
	for _, old := range displaced.Services {
		at := r.plan.index(old.Name)
		if at < 0 {
			continue
		}
		r.plan.manifest.Services[at].Constraints = old.Constraints
		hasChoice := len(r.NodesFor(displaced.Selector, project.Placement{Constraints: old.Constraints})) > 1
		if hasChoice && r.plan.hasData(old.Name) && old.Home != homeIn(r.InEffect(r.group), old.Name) {
			if err := r.pin(&r.plan, []string{old.Name}, old.Home.Node); err != nil {
				return err
			}
		}
	}
	r.plan.draft.Text = r.plan.manifest.Encode()
	return nil
}
