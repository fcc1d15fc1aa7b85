package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ErrStale says that a group was changed after Open. Nothing was stored.
var ErrStale = gateway.ErrStale

// Set checks a draft and stores it, which starts its rollout. If the draft changes nothing and no failure awaits a retry,
// it returns the latest revision and false. So it does after changing only the options of that revision.
// It fails with ErrStale unless all conditions hold.
func (w Writer) Set(ctx context.Context, c *Catalog, d Draft, author string, conditions ...keyspace.Condition) (_ rollout.Revision, stored bool, err error) {
	d, err = c.Place(ctx, d)
	if err != nil {
		return rollout.Revision{}, false, err
	}
	if err := c.Check(ctx, d); err != nil {
		return rollout.Revision{}, false, err
	}
	switch last := c.Groups[d.Group].Latest(); {
	case c.repeats(d):
		return last, false, nil
	case c.ChangesOnlyOptions(d):
		return last.WithOptionsOf(d.Revision), false, w.setOptions(ctx, c, d, conditions)
	}
	newDefinitions, err := w.storeDefinitions(ctx, c, d)
	if err != nil {
		return rollout.Revision{}, false, err
	}
	d.Time, d.Author = timeOfRevision(), author
	d.Routes = records.MarkOpened(c.Groups[d.Group], c.InEffect(d.Group).Number, d.Routes)
	ops, kept, err := c.writesOf(ctx, d)
	if err != nil {
		return rollout.Revision{}, false, err
	}
	ops = append(ops, newDefinitions.writes...)
	conditions = slices.Concat(conditions, newDefinitions.conditions, c.noneChanged())
	allDefinitions, err := keys.Definitions(d.Group).ListAfter(records.WithRevision(ctx, d.Revision), w.Store, conditions, ops...)
	if err != nil {
		return d.Revision, false, explain("store group "+d.Group, err)
	}
	if d.Text != nil {
		c.store.values[keys.Document(d.Group, d.Digest)] = d.Text
	}
	_ = w.sweepDefinitions(ctx, c, d.Group, kept, allDefinitions) // the next revision tries again
	return d.Revision, true, nil
}

// SetTogether is Set for the configs of one step of a Directory. It stores all or none.
func (w Writer) SetTogether(ctx context.Context, c *Catalog, drafts []Draft, author string) error {
	var all []keyspace.Write
	now := timeOfRevision()
	for _, d := range drafts {
		if err := c.Check(ctx, d); err != nil {
			return err
		}
		d.Time, d.Author = now, author
		ops, _, err := c.writesOf(ctx, d)
		if err != nil {
			return err
		}
		all = append(all, ops...)
	}
	started := events.With(ctx, events.Event{Result: events.Started, Detail: "one change of several groups"})
	return w.commit(started, "store the groups that change together", c.noneChanged(), all...)
}

func timeOfRevision() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

// noneChanged is the condition of each new revision, because the check for conflicts holds only if no group has changed since.
func (c *Catalog) noneChanged() []keyspace.Condition {
	return []keyspace.Condition{keys.Specs.NoneAfter(c.Loaded)}
}

// writesOf returns all that stores a revision except its definitions, and the history afterwards.
func (c *Catalog) writesOf(ctx context.Context, d Draft) (ops []keyspace.Write, kept []rollout.Revision, err error) {
	group, r := c.Groups[d.Group], c.Rollouts[d.Group]
	all := append(slices.Clone(group.Revisions), d.Revision)
	kept = slices.DeleteFunc(slices.Clone(all), func(old rollout.Revision) bool {
		return old.Number <= d.Number-rollout.MaxHistory && !old.Is(r.Stable) && !old.Is(r.Target)
	})
	ops = []keyspace.Write{keys.Specs.At(d.Group).Put(rollout.Group{Revisions: kept, Unknown: group.Unknown}), c.termsOf(ctx, d, kept)}
	if d.Text != nil {
		ops = append(ops, keys.Document(d.Group, d.Digest).Put(d.Text))
	}
	for _, old := range all {
		if old.Digest != "" && !slices.ContainsFunc(kept, func(k rollout.Revision) bool { return k.Digest == old.Digest }) {
			ops = append(ops, keys.Document(d.Group, old.Digest).Delete())
		}
	}
	if pause, isPaused := c.Pauses[d.Group]; isPaused && d.PassesPause && !c.IsDeployer() {
		pause.Except = d.Number
		ops = append(ops, keys.Pauses.At(d.Group).Put(pause))
	}
	origin, err := c.originWrites(ctx, d, kept)
	if err != nil {
		return nil, nil, err
	}
	hashes, err := c.passwordWrites(ctx, d, all, kept)
	return slices.Concat(ops, origin, hashes), kept, err
}

// setOptions changes the latest revision in place. The coordinator copies its options to the rollout.
func (w Writer) setOptions(ctx context.Context, c *Catalog, d Draft, conditions []keyspace.Condition) error {
	group := c.Groups[d.Group]
	amended := group.Latest().WithOptionsOf(d.Revision)
	group.Revisions = append(slices.Clone(group.Revisions[:len(group.Revisions)-1]), amended)
	origin, err := c.originWrites(ctx, d, nil)
	if err != nil {
		return err
	}
	put := keys.Specs.At(d.Group).Put(group)
	return w.commit(records.WithOptions(ctx, amended), "store the options of group "+d.Group, slices.Concat(conditions, c.noneChanged()), append(origin, put)...)
}

// hasConfigOfLatest reports whether a placed draft gives the same nodes the same config as its group's latest revision.
func (c *Catalog) hasConfigOfLatest(d Draft) bool {
	last := c.Groups[d.Group].Latest()
	hasSameRoutes := slices.EqualFunc(d.Routes, last.Routes, records.IsSameRoute) // a stored revision may lack them
	isSame := d.Digest == last.Digest && slices.Equal(d.Selector, last.Selector) && len(d.Services) == len(last.Services)
	return last.Number != 0 && isSame && hasSameRoutes
}

// awaitsRetry reports whether the latest revision of a group has failed on some node.
func (c *Catalog) awaitsRetry(group string) bool {
	status := c.State().Status(group)
	hasFailed := status.Halted() || len(status.With(rollout.Failed)) > 0
	return hasFailed && status.Target.Is(c.Groups[group].Latest())
}

// repeats reports whether there is no reason to store a placed draft.
func (c *Catalog) repeats(d Draft) bool {
	return c.hasConfigOfLatest(d) && !c.awaitsRetry(d.Group) && d.HasOptionsOf(c.Groups[d.Group].Latest())
}

// ChangesOnlyOptions reports whether Set would store no revision for a placed draft, but other options in the latest.
func (c *Catalog) ChangesOnlyOptions(d Draft) bool {
	isPlain := d.Text != nil && d.Cause.Verb == "" && len(d.Together) == 0
	return isPlain && c.hasConfigOfLatest(d) && !c.awaitsRetry(d.Group) && !c.repeats(d)
}

// termsOf returns the write that tells the nodes what the operator has agreed to, and keeps the causes of the history.
func (c *Catalog) termsOf(ctx context.Context, d Draft, history []rollout.Revision) keyspace.Write {
	if !slices.ContainsFunc(history, func(r rollout.Revision) bool { return len(r.Services) > 0 }) {
		return keys.Terms(d.Group).Delete()
	}
	recorded, causes := c.causes(ctx, d.Group), map[int]project.Cause{}
	for _, r := range history {
		if cause, isRecorded := recorded[r.Number]; isRecorded {
			causes[r.Number] = cause
		}
	}
	if d.Text != nil && d.Cause.CopyOf == "" && d.Confinement != Release {
		d.Cause.CopyOf = cmp.Or(c.OriginOf(ctx, d.Group), c.originOfFoundData(ctx, d))
	}
	causes[d.Number] = d.Cause
	terms := project.Terms{Revision: d.Number, Document: d.Digest, Agreed: d.Agreed, MayChangeData: d.MayChangeData, Returning: c.returning(ctx, d), Causes: causes}
	terms.Transaction = d.Transaction
	return keys.Terms(d.Group).Put(terms)
}

// returning names the services that go back to the stable revision's image from the image of a revision which was never done.
// As in a revert, that is no request to downgrade their data.
func (c *Catalog) returning(ctx context.Context, d Draft) []string {
	stable := c.Rollouts[d.Group].Stable
	if c.Groups[d.Group].Latest().Is(stable) {
		return nil
	}
	before := c.ServicesAt(ctx, d.Group, stable)
	services, _ := c.servicesOf(ctx, d.Group, d.Text) // Place has read them
	return project.NamesOf(lists.Filter(services, func(s project.Service) bool {
		hadImage := func(old project.Service) bool { return old.Name == s.Name && old.ImageDigest() == s.ImageDigest() }
		return slices.ContainsFunc(before, hadImage)
	}))
}

// Refresh reads the groups again.
func (c *Catalog) Refresh(ctx context.Context) error { return c.refreshWith(ctx, nil) }

// useSnapshot makes a snapshot the Catalog's moment, and has the memo forget the keys that may have been written again.
func (c *Catalog) useSnapshot(ctx context.Context, snapshot clientv3.KV) error {
	m, err := records.Load(ctx, snapshot, true)
	if err != nil {
		return err
	}
	for name := range m.Groups {
		if m.Versions[layout.Specs+name].Revision != c.Versions[layout.Specs+name].Revision { // they are written together
			delete(c.store.values, rawKey(keys.Terms(name)))
		}
	}
	c.Cache, c.snapshot = m, snapshot
	c.Foresee(c.foreseen)
	delete(c.store.values, layout.BackupsAccess)
	return nil
}

// Reload is Refresh before a draft is set. It fails if that draft's group has got another revision or other options.
func (c *Catalog) Reload(ctx context.Context, next Draft) error {
	if err := c.Refresh(ctx); err != nil {
		return err
	}
	latest := c.Groups[next.Group].Latest()
	switch {
	case latest.Number == next.follows.Number && !latest.HasOptionsOf(next.follows): // the draft would drop a new hold
		return fmt.Errorf("%s has got other options (%v), so this plan no longer holds: %w", c.Words.Subject(next.Group), latest.Strategy, ErrStale)
	case latest.Number+1 == next.Number:
		return nil
	case latest.Number < next.Number: // its history was deleted
		return ErrStale
	}
	revision := strings.TrimSuffix(fmt.Sprintf("revision %d by %s (%s)", latest.Number, latest.Author, latest.Note), " ()")
	return fmt.Errorf("%s has got %s, so this plan no longer holds: %w", c.Words.Subject(next.Group), revision, ErrStale)
}
