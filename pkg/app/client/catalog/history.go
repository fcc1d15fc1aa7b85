package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds earlier revisions, and drafts the way back to one.

// History returns a group's revisions and its rollout.
func (c *Catalog) History(name string) (rollout.Group, rollout.Rollout, error) {
	group, exists := c.Groups[name]
	if problem := c.State().Status(name).Problem; !exists && problem != "" {
		return group, rollout.Rollout{}, fmt.Errorf("group %s has no revisions: %s", name, problem)
	}
	if !exists {
		return group, rollout.Rollout{}, records.UnknownError(name)
	}
	return group, c.Rollouts[name], nil
}

// Rollback drafts a copy of an earlier revision: with number 0, of the last revision that was done
// before the latest.
func (c *Catalog) Rollback(ctx context.Context, name string, number int) (Draft, error) {
	group, r, err := c.History(name)
	if err != nil {
		return Draft{}, err
	}
	if number == 0 {
		if r.Halted() && r.Phase != rollout.Paused && r.Target.Is(group.Latest()) {
			return Draft{}, fmt.Errorf("revision %d of %s is %s already; name a revision with --to", r.Target.Number, c.Words.Subject(name), r.Phase)
		}
		for _, earlier := range group.Revisions {
			if !earlier.Is(group.Latest()) && c.WasDone(name, earlier) {
				number = earlier.Number
			}
		}
		if number == 0 {
			return Draft{}, fmt.Errorf("%s has no earlier completed revision; %s removes its config", c.Words.Subject(name), c.Words.Quote("rm", name))
		}
	}
	old, found := group.Find(number)
	if !found {
		return Draft{}, fmt.Errorf("%s has no revision %d; see %s", c.Words.Subject(name), number, c.Words.Quote("history", name))
	}
	text, err := c.Document(ctx, name, old)
	old.Strategy = c.strategyAfter(name, old)
	old.Patience, old.Together = 0, nil
	old.Number, old.Note = group.Latest().Number+1, fmt.Sprint("rollback to ", number)
	return Draft{Group: name, Revision: old, Text: text, GoesBack: true, Cause: project.Cause{Verb: string(plan.Rollback), Target: number}, follows: group.Latest()}, err
}

// Undeploy is Rollback to the last completed revision before the last deploy. It passes over stops, starts, moves and changes of scale.
func (c *Catalog) Undeploy(ctx context.Context, group string) (Draft, error) {
	history, state, err := c.History(group)
	if err != nil {
		return Draft{}, err
	}
	if state.Halted() {
		return c.Rollback(ctx, group, 0)
	}
	isBefore := false
	for _, r := range slices.Backward(history.Revisions) {
		verb, isCompleted := plan.Verb(c.CauseOf(ctx, group, r).Verb), c.WasDone(group, r)
		isAdjustment := slices.Contains([]plan.Verb{plan.Stop, plan.Start, plan.Scale}, verb) || verb == plan.Move && isCompleted
		if isBefore && isCompleted && verb != plan.Stop && r.Digest != "" {
			return c.Rollback(ctx, group, r.Number)
		}
		isBefore = isBefore || !isAdjustment
	}
	return Draft{}, fmt.Errorf("%s has no earlier deploy; name a revision of %s", group, c.Words.Quote("history", group))
}

// FirstSaved returns the number and the cause of the revision whose snapshot is the way back if a revision fails. That is the
// revision itself, except for a rollback: its own snapshot has the data that the upgrade has migrated. So a rollback gets the
// first of the revisions that it takes back which has a snapshot, if there is one.
func (c *Catalog) FirstSaved(ctx context.Context, group string, r rollout.Revision, cause project.Cause) (int, project.Cause) {
	number, found := r.Number, cause
	if cause.Verb != string(plan.Rollback) {
		return number, found
	}
	for _, earlier := range slices.Backward(c.Groups[group].Revisions) {
		if earlier.Number >= r.Number {
			continue
		}
		hasRunTheSame := earlier.Digest == r.Digest && c.WasDone(group, earlier)
		if earlier.Number <= cause.Target || hasRunTheSame {
			break
		}
		if saved := c.CauseOf(ctx, group, earlier); saved.Snapshot != "" {
			number, found = earlier.Number, saved
		}
	}
	return number, found
}

// BeforeRemoval returns the last revision that a deleted group has run. For any other group it returns the zero value.
func (c *Catalog) BeforeRemoval(name string) rollout.Revision {
	if c.InEffect(name).Digest != "" {
		return rollout.Revision{}
	}
	for _, old := range slices.Backward(c.Groups[name].Revisions) {
		if old.Digest != "" && c.Rollouts[name].History.Earlier[old.Number] == rollout.Done {
			return old
		}
	}
	return rollout.Revision{}
}

// CauseOf returns which command has stored a revision of a Compose project. It has no verb for a deploy.
func (c *Catalog) CauseOf(ctx context.Context, group string, r rollout.Revision) project.Cause {
	if cause, isRecorded := c.causes(ctx, group)[r.Number]; isRecorded {
		return cause
	}
	return causeOfNote(r.Note)
}

// OriginOf returns the application that a group is a copy of, or "".
func (c *Catalog) OriginOf(ctx context.Context, group string) string {
	if r := c.InEffect(group); r.Digest != "" { // a restore that was reverted has made no copy
		return c.OriginAt(ctx, group, r)
	}
	return c.OriginAt(ctx, group, c.Groups[group].Latest())
}

// Restored returns the services that have got their data from a snapshot of their own application, as far as the history goes.
func (c *Catalog) Restored(ctx context.Context, group string) (services []string) {
	for number, cause := range c.causes(ctx, group) {
		revision, exists := c.Groups[group].Find(number)
		if exists && c.WasDone(group, revision) && cause.CopyOf == "" {
			services = slices.AppendSeq(services, maps.Keys(cause.Sources))
		}
	}
	return services
}

// causes returns the recorded causes, by revision.
func (c *Catalog) causes(ctx context.Context, group string) map[int]project.Cause {
	if _, exists := c.Groups[group]; !exists {
		return nil
	}
	terms, _ := c.store.getOnce(ctx, keys.Terms(group)) // Err has a failure
	return terms.Causes
}

// PastServices returns the definitions of all revisions in a group's history, each once.
func (c *Catalog) PastServices(ctx context.Context, group string) []project.Service {
	return c.servicesOfAll(ctx, group, c.Groups[group].Revisions)
}

// KeptServices is PastServices without the revisions that were reverted.
func (c *Catalog) KeptServices(ctx context.Context, group string) []project.Service {
	return c.servicesOfAll(ctx, group, c.keptRevisions(group))
}

func (c *Catalog) keptRevisions(group string) []rollout.Revision {
	return slices.DeleteFunc(slices.Clone(c.Groups[group].Revisions), c.Rollouts[group].HasReverted)
}

func (c *Catalog) servicesOfAll(ctx context.Context, group string, revisions []rollout.Revision) (all []project.Service) {
	var ids []string
	for _, r := range revisions {
		m, _ := c.Manifest(ctx, group, r) // a new revision may repair that
		for _, e := range m.Services {
			ids = lists.AppendNew(ids, e.DefinitionID)
		}
	}
	if c.definitions(group).fetch(ctx, ids) != nil { // Err has the failure
		return nil
	}
	for _, id := range ids {
		if s, err := c.Service(ctx, group, id); err == nil { // a new revision may repair that too
			all = append(all, s)
		}
	}
	return all
}
