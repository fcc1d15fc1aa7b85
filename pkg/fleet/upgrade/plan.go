package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// This file decides whether the command changes anything at all, and shows what each node will get.

var errAllExempt = errors.New("none of the nodes takes releases from a workstation")

func unchanged(node string, err error) error {
	return fmt.Errorf("cannot upgrade %s, so nothing was changed: %w", node, err)
}

// takers returns the chosen nodes that respond, and that take releases from a workstation.
func (c *command) takers() (takers []registry.Entry, err error) {
	var exempt []string
	for _, n := range c.chosen() {
		s := c.sightings[n.Name]
		switch {
		case s.IsTooOld(n.Status): // the new release would not work beside it
			return nil, unchanged(n.Name, version.ErrTooOld)
		case nodeapi.HasResponded(s.Err):
			err = cmp.Or(err, unchanged(n.Name, s.Err))
		case s.Err != nil:
			err = cmp.Or(err, fmt.Errorf("cannot ask %s, so nothing was changed: %w", n.Name, s.Err))
		case s.Facts.Exemption() != "":
			exempt = append(exempt, fmt.Sprintf("%s: runs %s, and is left alone: %s", n.Name, s.Facts.Status.Running.Version, s.Facts.Exemption()))
		default:
			takers = append(takers, n)
		}
	}
	switch {
	case len(takers) > 0:
		return takers, nil
	case len(exempt) == 0:
		return nil, cmp.Or(err, errors.New("no node matches the selector"))
	case len(c.Strategy) == 0:
		for _, line := range exempt {
			c.Say(line)
		}
	}
	return nil, errAllExempt
}

// builds returns the release for each platform that a node has, and for those that are at hand. A node that is down or joins may need one of those.
func (c *command) builds(ctx context.Context) (builds []*build, err error) {
	takers, err := c.takers()
	if err != nil {
		return nil, err
	}
	source, err := c.Source()
	if err != nil {
		return nil, err
	}
	of := func(slot slotdir.Slot) *build {
		at := slices.IndexFunc(builds, func(b *build) bool { return b.slot.Platform == slot.Platform })
		if at < 0 {
			at, builds = len(builds), append(builds, &build{slot: slot})
		}
		return builds[at]
	}
	var missing error
	earlier := map[string][]slotdir.Slot{} // by version
	for _, n := range takers {
		f := c.sightings[n.Name].Facts
		slot, err := source.For(ctx, f.Platform().Architecture(), f.Platform().Flavor())
		if errors.Is(err, errcode.NoImage) {
			missing = cmp.Or(missing, unchanged(n.Name, err))
			continue
		}
		if err != nil {
			return nil, unchanged(n.Name, err)
		}
		b, running := of(slot), f.Status.Running.Version
		if _, isOpened := earlier[running]; !isOpened && running != slot.Version {
			earlier[running] = source.Earlier(running)
		}
		for _, old := range earlier[running] {
			if old.Platform == slot.Platform && !f.HasOtherRoot(old.RootHash) {
				b.addEarlier(old)
				break
			}
		}
	}
	if len(builds) == 0 {
		return nil, missing
	}
	for _, slot := range source.AtHand() {
		of(slot)
	}
	return builds, nil
}

// A plan is what the command expects of the chosen nodes.
type plan struct {
	standings map[string]upgrades.Standing
	builds    []*build // that the nodes may get
	refusals  []string // the nodes that something is wrong with
}

func (p plan) hasWork() bool {
	standings := slices.Collect(maps.Values(p.standings))
	return slices.Contains(standings, upgrades.Waiting) || slices.Contains(standings, upgrades.Upgrading)
}

func (p plan) isUpToDate() bool {
	isBehind := func(s upgrades.Standing) bool { return s != upgrades.Current && s != upgrades.Exempt }
	return !slices.ContainsFunc(slices.Collect(maps.Values(p.standings)), isBehind)
}

// refusalOf returns the error for some of all nodes.
func refusalOf(nodes []string, all int) error {
	switch len(nodes) {
	case 0:
		return nil
	case all:
		return errors.New("no node has changed its version; see the reasons above")
	}
	return fmt.Errorf("the other nodes are done, but not %s; see the reasons above", rollout.Some(nodes))
}

// plan prints a line for each node. It returns an error if the upgrade must not begin on ANY node.
func (c *command) plan(order upgrades.Order, builds []*build) (plan, error) {
	p := plan{standings: map[string]upgrades.Standing{}}
	var lines, rejecters []string
	var obstacle error
	isOfUse := false
	for _, n := range c.chosen() {
		s := c.sightings[n.Name]
		image, _ := order.ImageFor(s.Facts.Platform())
		a := driver.Assess(order, s, c.obstacle() != nil).Admitting(c.state.Orders.Declared, image.Version).Holding(order, n.Name)
		line := describe(a, s, image.Version)
		isInTurn := c.state.Records[n.Name].Standing == upgrades.Upgrading && c.obstacle() == nil
		isRetried := c.Retry && slices.Contains(order.Canaries, n.Name) && order.Strategy.Canary.Number > 0
		switch {
		case a.Standing == upgrades.Down && isInTurn:
			line = "does not respond in the middle of its update, and the upgrade waits for it"
		case a.Standing == upgrades.Down && isRetried:
			line = "is down, and has yet to pass as a canary"
		case a.Standing == upgrades.Current && isRetried:
			a.Standing, line = upgrades.Waiting, "runs "+image.Version+", and has yet to pass as a canary"
		}
		p.standings[n.Name] = a.Standing
		lines = append(lines, n.Name+": "+line)
		switch a.Standing {
		case upgrades.Down:
			continue
		case upgrades.Refused, upgrades.Exempt:
			if a.Standing == upgrades.Refused {
				p.refusals = append(p.refusals, n.Name)
			}
			if s.Facts.Exemption() == "" {
				obstacle = cmp.Or(obstacle, fmt.Errorf("%s %s, so nothing was changed", n.Name, withDetail(a.Text, a.HasDetail, s, image.Version)))
			}
			continue
		}
		isOfUse = true
		if s.Facts.HasRejected(image.Version) && !c.Retry {
			rejecters = append(rejecters, n.Name)
		}
		if s.Err == nil && s.Facts.Status.Running.Version != image.Version {
			lines = append(lines, c.warnings(n.Name)...)
		}
	}
	if !isOfUse {
		return p, obstacle
	}
	// An order that the cluster has already knows which failures it has gone on after.
	isKnown := order.Attempt == c.state.Orders.Upgrades[upgrades.Release].Attempt
	if !isKnown && len(rejecters) > order.Strategy.MaxFailures.RoundedDown(len(p.standings)) {
		f := c.sightings[rejecters[0]].Facts
		image, _ := order.ImageFor(f.Platform())
		return p, unchanged(rejecters[0], fmt.Errorf("it has rejected %s: %s; %s", image.Version, f.Detail(image.Version), upgrades.WaysOn(false)))
	}
	var err error
	p.builds, err = c.withConsent(builds, p)
	if err != nil {
		return p, err
	}
	c.show(lines, order)
	return p, nil
}

func (c *command) show(lines []string, order upgrades.Order) {
	for _, line := range lines {
		c.Say(line)
	}
	if c.FollowChannel {
		c.Say("each node that gets the release then follows the channel of its publisher, and takes no more releases from a workstation")
	}
	if strategy := order.Strategy; !strategy.Equal(rollout.Strategy{Parallel: strategy.Parallel}) {
		c.Say("strategy: " + upgrades.Describe(strategy))
	}
}

// describe returns a node's line of the plan.
func describe(a driver.Assessment, s driver.Sighting, version string) string {
	if s.Err != nil {
		return withDetail(a.Text, true, s, version)
	}
	runs := "runs " + s.Facts.Status.Running.Version
	switch {
	case a.Standing == upgrades.Current:
		return runs + ", and is up to date"
	case a.Standing == upgrades.Upgrading && s.Facts.Status.Running.Version == version:
		return runs + " on trial"
	case a.Standing == upgrades.Upgrading:
		return runs + ", and its update to " + version + " is under way"
	case a.Text == "":
		return runs + ", and gets " + version
	}
	return runs + ", and " + withDetail(a.Text, a.HasDetail, s, version)
}

// withDetail adds what only the node can say.
func withDetail(text string, hasDetail bool, s driver.Sighting, version string) string {
	detail := s.Facts.Detail(version)
	if s.Err != nil {
		detail = s.Err.Error()
	}
	if !hasDetail || detail == "" {
		return text
	}
	return text + ": " + detail
}

// warnings refuse nothing, because the new version may be the fix.
func (c *command) warnings(node string) (lines []string) {
	for _, p := range c.Problems {
		if p.Node == node && p.Topic == overview.HealthTopic {
			lines = append(lines, node+": warning: these health checks fail already: "+p.Text+"; the health gate ignores a check that failed before the update; see 'sudo nodectl health' on the node")
		}
	}
	return lines
}

// withConsent lets a node get a publisher if, and only if, its owner has asked for that. It leaves out such a release if no node needs it now.
func (c *command) withConsent(builds []*build, p plan) (allowed []*build, err error) {
	for _, b := range builds {
		isNeeded := slices.ContainsFunc(c.chosen(), func(n registry.Entry) bool {
			_, fits := upgrades.Order{Images: []upgrades.Image{b.image()}}.ImageFor(c.sightings[n.Name].Facts.Platform())
			return fits && !slices.Contains([]upgrades.Standing{upgrades.Current, upgrades.Exempt, upgrades.Refused}, p.standings[n.Name])
		})
		switch hasPublisher := b.slot.HasPublisher(); {
		case hasPublisher == c.FollowChannel:
			allowed = append(allowed, b)
		case !hasPublisher:
			return nil, fmt.Errorf("%s has no publisher, so there is no channel to follow", b.slot.Version)
		case isNeeded:
			return nil, fmt.Errorf("%s has a publisher's keys, so the nodes would then take releases only from that publisher's channel; "+
				"pass --follow-channel if you want that, or run 'make upgrade', which builds a release without them", b.slot.Version)
		}
	}
	return allowed, nil
}
