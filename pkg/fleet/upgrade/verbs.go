package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
)

// This file has the forms of the command that need no release.

// adjust changes the strategy of the upgrades that are under way, and of all later ones.
func (c *command) adjust(ctx context.Context) error {
	orders, err := c.submit(ctx, upgrades.Request{Verb: upgrades.Adjust, Options: c.Strategy})
	if err != nil {
		return err
	}
	c.Say("strategy: " + upgrades.Describe(orders.Strategy))
	if name, exists := c.state.Latest(); exists && c.state.Status(name).Phase == upgrades.Halted {
		c.Say("the upgrade stays halted")
	}
	return nil
}

// submit only checks the request in a dry run.
func (c *command) submit(ctx context.Context, r upgrades.Request) (upgrades.Orders, error) {
	orders, err := c.state.After(r, c.site.Caller(), c.nodes, time.Now())
	if err != nil || c.DryRun {
		return orders, err
	}
	return c.order(ctx, r)
}

// beginAtReplicas is begin for a verb that asks no other node.
func beginAtReplicas(ctx context.Context, site Site, o Options) (*command, error) {
	o.Nodes = []string{""}
	return begin(ctx, site, o)
}

// Pause lets no further node begin an upgrade, also of a later release.
func Pause(ctx context.Context, site Site, o Options) error {
	o.hurries = true
	c, err := beginAtReplicas(ctx, site, o)
	if err != nil {
		return err
	}
	if _, err := c.submit(ctx, upgrades.Request{Verb: upgrades.Pause, Options: o.Strategy}); err != nil {
		return fmt.Errorf("cannot pause: %w", err)
	}
	c.Say("paused; a node that has begun its upgrade finishes it, and the others wait for 'nodectl upgrade --resume'")
	return nil
}

// Resume ends a pause or, without one, a halt.
func Resume(ctx context.Context, site Site, o Options) error {
	c, err := beginAtReplicas(ctx, site, o)
	if err != nil {
		return err
	}
	orders, err := c.submit(ctx, upgrades.Request{Verb: upgrades.Resume, Options: o.Strategy})
	if err != nil {
		return err
	}
	c.Say("resumed")
	name, isUnderWay := c.state.Latest()
	if !isUnderWay || upgrades.IsChannel(name) && !orders.OrdersReboots() { // the reboot lock is then in charge again
		return nil
	}
	planned := map[string]upgrades.Standing{}
	for _, m := range c.state.Status(name).Nodes {
		if m.Standing == upgrades.Current {
			planned[m.Node] = m.Standing
		}
	}
	return c.follow(ctx, orders, name, planned)
}

// RollBack takes the nodes that run the latest release back to the version in their other slot.
func RollBack(ctx context.Context, site Site, o Options) error {
	if !site.Caller().IsOperator {
		return upgrades.ErrNeedsOperator
	}
	c, err := begin(ctx, site, o)
	if err != nil {
		return err
	}
	version := c.newestVersion()
	reason := c.obstacle()
	name, isOrdered := c.state.Latest()
	ordered := c.state.Orders.Upgrades[name].Version()
	switch {
	case isOrdered && (esp.CompareVersions(ordered, version) >= 0 || c.state.Status(name).Phase == upgrades.Halted):
		version = ordered
	case version == "":
		return errors.New("cannot roll back: no node responds")
	case reason == nil:
		reason = fmt.Errorf("%s has not come through the cluster", version)
	}
	adjusted, err := c.state.After(upgrades.Request{Verb: upgrades.Adjust, Options: o.Strategy}, site.Caller(), c.nodes, time.Now())
	if err != nil {
		return err
	}
	planned := c.planReturn(version, adjusted.Strategy)
	if isOver, err := c.endIdleReturn(version, name, reason != nil); isOver {
		return err
	}
	request := upgrades.Request{Verb: upgrades.RollBack, Options: o.Strategy, Terms: o.Terms}
	if reason == nil {
		orders, err := c.submit(ctx, request)
		if err != nil || o.DryRun {
			return err
		}
		c.Say(fmt.Sprintf("the cluster takes %s back, and goes on without this command", version))
		return c.follow(ctx, orders, name, planned)
	}
	own := upgrades.NewState()
	own.Orders.Upgrades = map[string]upgrades.Order{upgrades.Release: {Images: []upgrades.Image{{Version: version}}, Strategy: c.state.Orders.Strategy}}
	orders, err := own.After(request, site.Caller(), c.nodes, time.Now())
	if err != nil || o.DryRun {
		return err
	}
	return c.drive(ctx, orders.Upgrades[upgrades.Release], reason, signer{}, planned)
}

// endIdleReturn ends a rollback that would change nothing: the cluster has carried it out already, or no node can go back.
func (c *command) endIdleReturn(version, name string, drives bool) (isOver bool, err error) {
	order := upgrades.Order{Images: []upgrades.Image{{Version: version}}}
	var refused, reasons []string
	for _, n := range c.chosen() {
		s := c.sightings[n.Name]
		switch a := driver.AssessReturn(order, s.Facts, false); {
		case s.Err != nil && !drives: // the cluster takes it back when it returns
		case s.Err == nil && a.Standing == upgrades.Current:
		case s.Err == nil && a.Standing == upgrades.Refused && drives:
			refused, reasons = append(refused, n.Name), append(reasons, n.Name+": "+a.Text)
		default:
			return false, nil
		}
	}
	last, status := c.state.Orders.Upgrades[name], c.state.Status(name)
	isRepeated := status.Phase == rollout.Reverted && slices.Equal(last.Nodes, c.Nodes) && slices.Equal(last.Selector, c.Selector)
	switch {
	case c.DryRun, !drives && (!isRepeated || len(c.Strategy) > 0):
		return false, nil
	case len(refused) > 0:
		for _, line := range reasons {
			c.Say(line)
		}
		return true, fmt.Errorf("cannot roll back %s, so nothing was changed; see the reasons above", rollout.Some(refused))
	}
	c.Say(fmt.Sprintf("no node that responds runs %s, so nothing was changed", version))
	return true, nil
}

// newestVersion counts one that has failed everywhere too, or a rollback after it would take the nodes to the version before the last.
func (c *command) newestVersion() (newest string) {
	for _, s := range c.sightings {
		status := s.Facts.Status
		versions := []string{status.Running.Version, status.Other.Version}
		if status.Update != nil {
			versions = append(versions, status.Update.Version)
		}
		for _, version := range versions {
			if version != "" && (newest == "" || esp.CompareVersions(version, newest) > 0) {
				newest = version
			}
		}
	}
	return newest
}

func (c *command) planReturn(version string, strategy rollout.Strategy) map[string]upgrades.Standing {
	order := upgrades.Order{Images: []upgrades.Image{{Version: version}}, Strategy: strategy}
	planned := map[string]upgrades.Standing{}
	for _, n := range c.chosen() {
		s := c.sightings[n.Name]
		a := driver.AssessReturn(order, s.Facts, false).Holding(order, n.Name)
		switch status := s.Facts.Status; {
		case s.Err != nil && c.DryRun:
			c.Say(n.Name + ": cannot be asked whether it can go back")
		case s.Err != nil:
		case a.Text == "":
			c.Say(fmt.Sprintf("%s: runs %s, and goes back to %s", n.Name, version, status.Other.Version))
		case a.Standing != upgrades.Current && c.DryRun:
			c.Say(n.Name + ": " + a.Text)
		case a.Standing != upgrades.Current: // the driver says what happens to it
		default:
			c.Say(fmt.Sprintf("%s: runs %s, and stays on it", n.Name, status.Running.Version))
			planned[n.Name] = upgrades.Current
		}
	}
	return planned
}
