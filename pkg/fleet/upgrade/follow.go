package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// This file prints how an upgrade goes, whoever drives it.

const (
	// detailInterval is how often the command asks a node for what the store must not have.
	detailInterval = 3 * time.Second
	// maxTakeover is added to a node's timeout before the command believes that no replica drives.
	maxTakeover = 2 * time.Minute
)

var (
	errInterrupted = errors.New("interrupted")
	errPaused      = errors.New("upgrades are paused; 'nodectl upgrade --resume' goes on")
)

// follow prints what the cluster does about some orders, unless the command is not to wait.
func (c *command) follow(ctx context.Context, orders upgrades.Orders, name string, planned map[string]upgrades.Standing) error {
	if c.NoWait {
		return nil
	}
	r := newReporter(c, orders, name, planned)
	err := r.run(ctx, func(ctx context.Context, each func(upgrades.State)) error {
		c.site.Replicas().Watch(ctx, each)
		return nil
	})
	if ctx.Err() != nil {
		return fmt.Errorf("%w; the cluster goes on by itself, and 'nodectl upgrade --pause' stops it", errInterrupted)
	}
	return err
}

// drive carries an order out on the workstation. It keeps the state in memory, and the nodes' updaters have all that a repetition needs.
func (c *command) drive(ctx context.Context, order upgrades.Order, reason error, bundles signer, planned map[string]upgrades.Standing) error {
	if !errors.Is(reason, errNoCluster) {
		c.Say(fmt.Sprintf("this command has to keep running, because %v", reason))
	}
	order.Attempt = 1
	state := upgrades.NewState()
	state.Orders = upgrades.Orders{Upgrades: map[string]upgrades.Order{upgrades.Release: order}}
	r := newReporter(c, state.Orders, upgrades.Release, planned)
	r.drives = true
	err := r.run(ctx, func(ctx context.Context, each func(upgrades.State)) error {
		var tasks sync.WaitGroup
		defer tasks.Wait()
		ctx, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		if !order.GoesBack {
			tasks.Go(func() { c.stopWhenBarred(ctx, order.Version(), stop) })
		}
		d := driver.New(driver.Options{StagesEarly: true}, c.site, c.metered(bundles, order), c.sightings)
		err := driveInMemory(ctx, d, c.site, state, each)
		return cmp.Or(context.Cause(ctx), err)
	})
	if ctx.Err() != nil {
		return fmt.Errorf("%w; a node that has received %s goes on by itself, and falls back if that fails; repeat this command to follow it and to upgrade the rest", errInterrupted, order.Version())
	}
	return err
}

// driveInMemory runs a driver without an election, and passes each new state to each.
func driveInMemory(ctx context.Context, d *driver.Driver, site Site, state upgrades.State, each func(upgrades.State)) error {
	var view *driver.View
	follow := func(ctx context.Context, post func(runner.Outcome)) error {
		site.Follow(ctx, func(v driver.View) { post(func() { view = &v }) })
		return ctx.Err()
	}
	return runner.Loop{Follow: follow}.Run(ctx, func(m runner.Moment) runner.Steps {
		if view == nil {
			return runner.Steps{}
		}
		next, steps := d.Decide(m.Now, state, *view)
		if !next.Equal(state) {
			each(next)
			steps.WakeIn(0)
		}
		state = next
		return steps
	})
}

// stopWhenBarred lets an operator's pause, and a commit that names another version, stop the workstation too.
func (c *command) stopWhenBarred(ctx context.Context, version string, stop context.CancelCauseFunc) {
	if c.site.Replicas() == nil {
		return
	}
	c.site.Replicas().Watch(ctx, func(s upgrades.State) {
		if s.Orders.IsPaused {
			stop(fmt.Errorf("%w; then repeat this command", errPaused))
		}
		if d := s.Orders.Declared; !d.Admits(version) {
			stop(d.WaitError(version))
		}
	})
}

type reporter struct {
	*command
	name     string
	order    upgrades.Order
	serial   int
	drives   bool
	planned  map[string]upgrades.Standing // as the plan has shown them
	texts    map[string]string            // of the records that were last shown
	lines    map[string]string            // with their details
	activity string
}

func newReporter(c *command, orders upgrades.Orders, name string, planned map[string]upgrades.Standing) *reporter {
	return &reporter{command: c, name: name, order: orders.Upgrades[name], serial: orders.Serial, planned: planned, texts: map[string]string{}, lines: map[string]string{}}
}

// run returns when nothing more will happen for now. source runs until its context ends.
func (r *reporter) run(ctx context.Context, source func(context.Context, func(upgrades.State)) error) error {
	var producer sync.WaitGroup
	defer producer.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	states := make(chan upgrades.State, 256)
	producer.Go(func() {
		stop(source(ctx, func(s upgrades.State) {
			select {
			case states <- s:
			case <-ctx.Done():
			}
		}))
	})
	patience := r.order.Timeout + maxTakeover
	silence, details := time.NewTimer(patience), time.NewTicker(detailInterval)
	var state upgrades.State
	for {
		asksAgain := false
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-silence.C:
			return fmt.Errorf("no result within %v, and no replica reports; a node that does not come back starts the old version after three resets", r.order.Timeout)
		case <-details.C:
			asksAgain = true
		case state = <-states:
			silence.Reset(patience)
		}
		if isOver, err := r.see(ctx, state, asksAgain); isOver {
			return err
		}
	}
}

func (r *reporter) see(ctx context.Context, state upgrades.State, asksAgain bool) (isOver bool, err error) {
	order, exists := state.Orders.Upgrades[r.name]
	switch {
	case state.Orders.Serial < r.serial || state.Records == nil: // a replica that lags
		return false, nil
	case !exists || order.Attempt != r.order.Attempt:
		return true, errors.New("another command has replaced this upgrade; see 'nodectl upgrade --status'")
	}
	status := state.Status(r.name)
	for _, m := range status.Nodes {
		r.showNode(ctx, m, state.Records[m.Node], asksAgain)
	}
	if activity := status.Activity(); activity != r.activity && activity != "" && !status.IsPaused {
		r.Say(activity)
		r.activity = activity
	}
	course := state.CourseOf(r.name)
	if course.Phase == "" || course.Serial < r.serial || !status.IsSettled() {
		return false, nil
	}
	return true, r.verdict(status, state.Orders.Declared)
}

func (r *reporter) showNode(ctx context.Context, m upgrades.Member, record upgrades.Record, asksAgain bool) {
	if m.Standing == r.planned[m.Node] && m.Standing != upgrades.Upgrading && m.Standing != upgrades.Waiting {
		return
	}
	mayHaveChanged := asksAgain && record.HasDetail && m.Standing == upgrades.Upgrading
	if m.Text == "" || m.Text == r.texts[m.Node] && !mayHaveChanged {
		return
	}
	delete(r.planned, m.Node)
	line := m.Text
	if record.HasDetail {
		line = r.withDetail(ctx, m)
	}
	isPoorer := m.Text == r.texts[m.Node] && line == m.Text
	if line != r.lines[m.Node] && !isPoorer {
		r.Say(m.Node + ": " + line)
		r.lines[m.Node] = line
	}
	r.texts[m.Node] = m.Text
}

// withDetail adds nothing if the node does not respond at once.
func (r *reporter) withDetail(ctx context.Context, m upgrades.Member) string {
	ctx, cancel := context.WithTimeout(ctx, detailInterval)
	defer cancel()
	n, isKnown := lists.Find(r.nodes, func(n registry.Entry) bool { return n.Name == m.Node })
	if !isKnown {
		return m.Text
	}
	s := driver.Look(ctx, r.site, n)
	image, _ := r.order.ImageFor(s.Facts.Platform())
	hasMovedOn := m.Standing == upgrades.Upgrading && (s.Err == nil && s.Facts.Status.Update == nil || errors.Is(s.Err, errcode.NoUpdater))
	return withDetail(m.Text, s.HasResponded() && !hasMovedOn, s, image.Version)
}

func (r *reporter) verdict(status upgrades.Status, d upgrades.Declaration) error {
	if len(status.Nodes) > 2 || len(status.Nodes) > 1 && !status.IsComplete() {
		r.Say(status.Summary)
	}
	switch later := status.With(upgrades.Staged); {
	case status.Phase == upgrades.Halted:
		return r.halt(status)
	case status.IsPaused:
		return errPaused
	case status.GoesBack:
		return refusalOf(status.With(upgrades.Failed, upgrades.Refused), len(status.Nodes))
	case !d.Admits(status.Version) && len(status.With(upgrades.Deferred)) > 0:
		return d.WaitError(status.Version)
	case r.drives && len(status.With(upgrades.Waiting)) > 0:
		r.Say(fmt.Sprintf("the other nodes wait for the canaries (%s); repeat this command when those have rebooted, or pass --now", rollout.Some(later)))
	case len(later) > 0:
		r.Say(fmt.Sprintf("%d of %d nodes still have to reboot; 'nodectl upgrade --now' does that at once", len(later), len(status.Nodes)))
	case !r.drives && !r.Now && r.awaitsWindow(status):
		r.Say("the nodes that are outside their windows still have to reboot; 'nodectl upgrade --now' does that at once")
	}
	if r.drives && len(status.With(upgrades.Down, upgrades.Deferred)) > 0 {
		r.Say("repeat this command for the nodes that have not got the release")
	}
	return refusalOf(status.With(upgrades.Refused), len(status.Nodes))
}

func (r *reporter) awaitsWindow(status upgrades.Status) bool {
	return slices.ContainsFunc(status.With(upgrades.Deferred), func(node string) bool { return !r.sightings[node].Facts.Status.NextWindow.IsZero() })
}

func (r *reporter) halt(status upgrades.Status) error {
	reason := status.Failure
	if r.texts[status.FailedOn] == reason {
		reason = r.lines[status.FailedOn]
	}
	if status.GoesBack {
		return fmt.Errorf("%s: %s; no further node has gone back; 'nodectl upgrade --rollback' tries again", status.FailedOn, reason)
	}
	return fmt.Errorf("%s: %s; no further node was upgraded; %s", status.FailedOn, reason, upgrades.WaysOn(!r.drives))
}
