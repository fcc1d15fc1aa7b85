package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// resetOptions gives the options other than the selector their defaults.
func (d *Draft) resetOptions() {
	d.Strategy = rollout.Strategy{Parallel: defaultParallel}
	d.Timeout, d.Settle = defaultTimeout, defaultSettle
}

// strategyAfter returns the strategy of a revision for a copy of it. Neither a revert nor a rollback changes which nodes are held back.
func (c *Catalog) strategyAfter(group string, r rollout.Revision) rollout.Strategy {
	s := r.Strategy
	s.Parallel = max(s.Parallel, defaultParallel) // a stored revision may lack its strategy
	s.Hold = slices.DeleteFunc(slices.Clone(c.Groups[group].Latest().Strategy.Hold), func(name string) bool {
		_, exists := c.Nodes[name]
		return !exists
	})
	return s
}

// checkStrategy refuses a strategy that would not have its effect.
func (c *Catalog) checkStrategy(d Draft) error {
	if d.Strategy.Equal(rollout.Strategy{Parallel: d.Strategy.Parallel}) {
		return nil
	}
	s, selected := d.Strategy, c.selected(d.Revision)
	for _, name := range s.Hold {
		if _, exists := c.Nodes[name]; !exists {
			return fmt.Errorf("cannot hold %s back: %w", name, registry.UnknownError(name))
		}
	}
	if service, isNeeded := d.Needs(c.State().Nodes, s.Hold); isNeeded {
		return fmt.Errorf("cannot hold %s back, because no other node runs service %s; --hold '' holds no node back", rollout.Some(s.Hold), service)
	}
	hasLabel := func(node string) bool { return c.Nodes[node].Labels[s.ByLabel] != "" }
	if s.ByLabel != "" && len(selected) > 0 && !slices.ContainsFunc(selected, hasLabel) {
		return fmt.Errorf("cannot roll out by the label %q, which no node of %s has; 'nodectl nodes' shows the labels", s.ByLabel, c.Words.Subject(d.Group))
	}
	return nil
}

// Pause stops the rollout of a group after the turns that are running. Later revisions wait too.
func (w Writer) Pause(ctx context.Context, c *Catalog, group string) error {
	history, r, err := c.History(group)
	if err != nil {
		return err
	}
	if !r.Target.Is(history.Latest()) {
		return fmt.Errorf("the rollout of revision %d of %s has not begun; try again", history.Latest().Number, group)
	}
	if r.Phase != rollout.Rolling {
		return fmt.Errorf("%s has no rollout to pause: revision %d is %s", group, r.Target.Number, r.Phase)
	}
	if err := c.CheckReleases(); err != nil {
		return err
	}
	put := keys.Pauses.At(group).Put(rollout.Pause{Digest: r.Target.Digest})
	return w.commit(ctx, "pause "+group, []keyspace.Condition{c.Unchanged(layout.Specs + group)}, put)
}

// RestorePause pauses a group as in a lost cluster. The revision that has brought the group back still reaches its nodes.
func (w Writer) RestorePause(ctx context.Context, c *Catalog, group string) error {
	pause := rollout.Pause{Except: c.Groups[group].Latest().Number}
	return w.create(ctx, "pause "+group, keys.Pauses.At(group), pause)
}

// Resume undoes Pause.
func (w Writer) Resume(ctx context.Context, c *Catalog, group string) error {
	if _, _, err := c.History(group); err != nil {
		return err
	}
	status := c.State().Status(group)
	if status.Halted() && !status.HasPause {
		return fmt.Errorf("cannot resume %s, because a failure has halted it; %s shows the cause", group, c.Words.Quote("status", group))
	}
	if !status.HasPause {
		return fmt.Errorf("%s is not paused: %s", group, status.Summary())
	}
	return w.commit(ctx, "resume "+group, nil, keys.Pauses.At(group).Delete())
}

// Promote ends the soak of a group's canaries, so that the other nodes change now.
func (w Writer) Promote(ctx context.Context, c *Catalog, group string) error {
	const attempts = 5 // the coordinator notes the time that has passed in the same key
	for range attempts {
		_, r, err := c.History(group)
		if err != nil {
			return err
		}
		promoted, err := r.Promoted()
		if err != nil {
			return fmt.Errorf("cannot end the soak of %s: %w", group, err)
		}
		key := keys.Rollouts.At(group)
		event := events.Event{Verb: "promote", Target: "group/" + group, Detail: fmt.Sprint("revision ", r.Target.Number)}
		err = w.commit(events.With(ctx, event), "end the soak of "+group, []keyspace.Condition{c.Unchanged(string(key))}, key.Put(promoted))
		if !errors.Is(err, ErrStale) {
			return err
		}
		if err := c.Refresh(ctx); err != nil {
			return err
		}
		if !c.Rollouts[group].Target.Is(r.Target) {
			break
		}
	}
	return ErrStale
}
