// Package upgrade is `nodectl upgrade`. It signs a release, hands it to a replica, and follows what the cluster makes of it.
// If the cluster cannot take it, the command runs package driver itself. An interruption harms nothing in either case.
// See docs/adr/0160-upgrade-from-a-workstation.md and docs/adr/0255-a-release-is-a-rollout.md.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// Options are those of the command.
type Options struct {
	upgrades.Terms
	Strategy       map[string]string // see upgrades.Request
	DryRun, NoWait bool
	FollowChannel  bool // the owner hands the nodes to the release's publisher
	LacksFixes     bool // the job could not take all fixes, so no node is told that it is up to date
	// Source is called only if a node may need a release. It returns a NoRelease if the workstation has none, and none was named.
	Source   func() (*slotdir.Source, error)
	Scratch  string             // a private directory, which the caller removes
	Problems []overview.Problem // of the cluster, before the upgrade
	Say      func(line string)
	Progress *progress.Line

	hurries bool // it needs only one replica, and does not wait for those that are down
}

// NoRelease is an error of Options.Source.
type NoRelease struct{ Reason error }

func (e NoRelease) Error() string { return e.Reason.Error() }

var errUnchanged = errors.New("interrupted, and nothing was changed; you can repeat this command")

// A command is one run.
type command struct {
	Options
	site  Site
	nodes []registry.Entry // all, also those that were not chosen
	state upgrades.State   // before the command
	// storeErr says why the cluster can take no order.
	storeErr  error
	sightings map[string]driver.Sighting
}

// replicaGrace is how long a command in a hurry waits for further replicas, once one has responded.
const replicaGrace = 300 * time.Millisecond

// begin asks the store and all nodes.
func begin(ctx context.Context, site Site, o Options) (*command, error) {
	looking, stopLooking := context.WithCancel(ctx)
	defer stopLooking()
	c := &command{Options: o, site: site, state: upgrades.NewState(), sightings: map[string]driver.Sighting{}}
	var err error
	c.nodes, err = site.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	if replicas := site.Replicas(); replicas != nil {
		asking.Go(func() { c.state, c.storeErr = replicas.Read(ctx) })
	}
	slots := make(chan struct{}, 64)
	for _, n := range c.nodes {
		if !o.Selects(n.Node) && !n.Replica {
			continue
		}
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			s := driver.Look(looking, site, n)
			if o.hurries && s.Err == nil {
				time.AfterFunc(replicaGrace, stopLooking)
			}
			mu.Lock()
			defer mu.Unlock()
			c.sightings[n.Name] = s
		})
	}
	asking.Wait()
	if ctx.Err() != nil {
		return nil, errUnchanged
	}
	return c, nil
}

// chosen returns the nodes that the command is for.
func (c *command) chosen() []registry.Entry {
	return lists.Filter(c.nodes, func(n registry.Entry) bool { return c.Selects(n.Node) })
}

// Run brings the nodes to a release. A node that cannot take it now holds up no other.
func Run(ctx context.Context, site Site, o Options) error {
	c, err := begin(ctx, site, o)
	if err != nil {
		return err
	}
	builds, err := c.builds(ctx)
	isOnlyStrategy := errors.As(err, new(NoRelease)) || errors.Is(err, errAllExempt)
	if isOnlyStrategy && len(o.Strategy) > 0 {
		return c.adjust(ctx)
	}
	if err != nil {
		return err
	}
	request := upgrades.Request{Verb: upgrades.HandOver, Options: o.Strategy, Terms: o.Terms, Images: lists.Map(builds, (*build).image)}
	draft, err := c.state.After(request, site.Caller(), c.nodes, time.Now())
	if givenUp, is := errors.AsType[upgrades.GivenUp](err); is && len(o.Strategy) > 0 && !o.DryRun {
		if err := c.adjust(ctx); err != nil {
			return err
		}
		return fmt.Errorf("%s, so only the options were stored; %s", givenUp.Reason, givenUp.WaysOn)
	}
	if err != nil {
		return err
	}
	p, err := c.plan(draft.OrderOf(request.Images), builds)
	if err != nil || o.DryRun {
		return err
	}
	c.confirm(ctx, p)
	if len(p.builds) == 0 {
		return nil
	}
	err = c.carryOut(ctx, request, draft, p)
	if err == nil || ctx.Err() == nil || errors.Is(err, errInterrupted) {
		return err
	}
	return errUnchanged
}

func (c *command) carryOut(ctx context.Context, request upgrades.Request, draft upgrades.Orders, p plan) error {
	h := handover{command: c, signer: signer{c.Scratch, c.Say}, builds: p.builds}
	if p.isUpToDate() { // the cluster gets the release only for the nodes that join
		h.signer.say = func(string) {}
	}
	order := draft.OrderOf(request.Images)
	earlierHalt := c.checkEarlierCanaries(order, p)
	if earlierHalt != nil && !c.state.Orders.Upgrades[upgrades.Release].IsOf(order.Images) { // the cluster does not know of that canary
		return earlierHalt
	}
	orders, err := h.run(ctx, request)
	if err == nil && p.isUpToDate() {
		return nil
	}
	if err == nil && !orders.Declared.Admits(order.Version()) {
		return fmt.Errorf("the cluster has stored the release, but %w; all nodes get it then", orders.Declared.WaitError(order.Version()))
	}
	if err == nil && orders.IsPaused {
		return fmt.Errorf("the cluster has %s, but %w", orders.Upgrades[upgrades.Release].Version(), errPaused)
	}
	if err == nil {
		c.Say(fmt.Sprintf("the cluster has %s, and goes on without this command; 'nodectl upgrade --status' shows how far it is", order.Version()))
		return c.follow(ctx, orders, upgrades.Release, p.standings)
	}
	reason, mayDrive := errors.AsType[cannotDrive](err)
	switch {
	case !mayDrive:
		return err
	case !draft.Declared.Admits(order.Version()):
		return fmt.Errorf("%w; the cluster has not stored it, because %w", draft.Declared.WaitError(order.Version()), reason)
	case c.state.Orders.IsPaused:
		return fmt.Errorf("upgrades are paused, and %w", reason)
	}
	c.remember(ctx, request)
	if !p.hasWork() {
		return refusalOf(p.refusals, len(p.standings))
	}
	if earlierHalt != nil {
		return earlierHalt
	}
	order.Images, err = h.signed(ctx)
	if err != nil {
		return err
	}
	return c.drive(ctx, order, reason, h.signer, p.standings)
}

// checkEarlierCanaries stands in for the halt that a workstation cannot store. Each repetition would otherwise try one more canary.
func (c *command) checkEarlierCanaries(order upgrades.Order, p plan) error {
	if order.Strategy.Canary.Number == 0 || !p.hasWork() {
		return nil
	}
	for _, n := range c.chosen() {
		topics := driver.TopicsOf(n.Status)
		if p.standings[n.Name] == upgrades.Current && len(topics) > 0 && !slices.Contains(order.Strategy.Hold, n.Name) {
			return fmt.Errorf("%s runs %s and has a problem (%s), so no further node was upgraded; correct that, ship a newer version, "+
				"take the upgraded nodes back with 'nodectl upgrade --rollback', or go on without it with --hold %[1]s", n.Name, order.Version(), topics[0])
		}
	}
	return nil
}

// remember stores the strategy in a cluster that cannot take the release.
func (c *command) remember(ctx context.Context, r upgrades.Request) {
	if len(r.Options) == 0 {
		return
	}
	if _, err := c.order(ctx, upgrades.Request{Verb: upgrades.Adjust, Options: r.Options}); err != nil {
		c.Say("warning: the cluster does not remember these options: " + err.Error())
	}
}

// confirm tells each node that is up to date, or it warns after two weeks. A failure holds up no other node.
func (c *command) confirm(ctx context.Context, p plan) {
	for _, n := range c.chosen() {
		if c.LacksFixes || p.standings[n.Name] != upgrades.Current {
			continue
		}
		if err := c.site.Confirm(ctx, n.Node); err != nil {
			c.Say(n.Name + ": warning: cannot record that it is up to date: " + err.Error())
		}
	}
}
