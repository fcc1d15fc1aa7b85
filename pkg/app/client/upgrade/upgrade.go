// Package upgrade is `nodectl upgrade`. It hands a signed bundle to the updater of one node after the
// other, and watches. Slots, the lock, the drain, the health gate and the fallback stay with the updaters,
// so an interruption harms nothing. See docs/adr/0160-upgrade-from-a-workstation.md.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

const (
	pollInterval = 3 * time.Second
	// maxStruggles is for how many polls a step may keep failing. The store may still be electing a leader.
	maxStruggles = 10
	leftRunning  = "the node keeps trying until you run 'sudo updatectl cancel' on it"
	leftOnTrial  = "the node keeps that version or falls back by itself; repeat this command to see which"
)

// Options are those of the command.
type Options struct {
	Now, Retry, DryRun bool
	FollowChannel      bool          // the owner hands the nodes to the release's publisher
	LacksFixes         bool          // the job could not take all fixes, so no node is told that it is up to date
	Timeout            time.Duration // for each node
	Source             *slotdir.Source
	Scratch            string             // a private directory, which the caller removes
	Problems           []overview.Problem // of the cluster, before the upgrade
	Say                func(line string)
	Progress           *progress.Line
}

// A Node is the updater of a member of the cluster.
type Node interface {
	name() string
	status() *registry.Status // in the store, before the upgrade; nil if it has none
	observe(context.Context) (facts, error)
	apply(ctx context.Context, o order, bundle []byte, sent io.Writer) error
	confirm(context.Context) error // tells the node that it is up to date, or it warns after two weeks
}

type order = nodeapi.UpgradeOrder

// A turn is one node's part of the upgrade.
type turn struct {
	node   Node
	facts  facts // at the time of the plan
	action action
	target slotdir.Slot
}

// describe ends the line of the plan that begins with the version that the node runs.
func (t turn) describe(s control.Status) string {
	switch {
	case t.action == leave:
		return ", and is up to date"
	case t.action == send:
		return ", and gets " + t.target.Version
	case s.State == control.Trial:
		return " on trial"
	}
	return ", and its update to " + t.target.Version + " is under way"
}

// Run changes nothing unless every node responds and can take its release. It stops at the first failure.
func Run(ctx context.Context, nodes []Node, o Options) error {
	turns, err := o.plan(ctx, nodes)
	if ctx.Err() != nil {
		return errors.New("interrupted, and nothing was changed; you can repeat this command")
	}
	if err != nil || o.DryRun {
		return err
	}
	bundles := newSigner(o.Scratch, o.Say)
	waiting := 0
	for _, t := range turns {
		result, err := o.take(ctx, t, bundles)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("interrupted; if %s has received %s, it goes on by itself, and falls back if that fails; repeat this command to follow it and to upgrade the rest", t.node.name(), t.target.Version)
		}
		if err != nil {
			return fmt.Errorf("%s: %w; no further node was upgraded", t.node.name(), err)
		}
		if result == staged {
			waiting++
		}
	}
	if waiting > 0 {
		o.Say(fmt.Sprintf("%d of %d nodes still have to reboot; 'nodectl upgrade --now' does that at once", waiting, len(nodes)))
	}
	return nil
}

func (o Options) plan(ctx context.Context, nodes []Node) ([]turn, error) {
	var begun, fresh []turn
	exempt := 0
	for _, n := range nodes {
		f, err := n.observe(ctx)
		lacksRoute := errors.Is(err, errcode.NotFound)
		if lacksRoute || err == nil && f.exemption() == "" && f.isTooOld(n.status()) {
			return nil, fmt.Errorf("cannot upgrade %s, so nothing was changed: %w", n.name(), version.ErrTooOld)
		}
		if nodeapi.HasResponded(err) {
			return nil, fmt.Errorf("cannot upgrade %s, so nothing was changed: %w; correct that, or choose other nodes with --node", n.name(), err)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot ask %s, so nothing was changed: %w; bring it back, or choose nodes with --node", n.name(), err)
		}
		state := n.name() + ": runs " + f.Status.Running.Version
		if reason := f.exemption(); reason != "" {
			o.Say(state + ", and is left alone: " + reason)
			exempt++
			continue
		}
		t, platform := turn{node: n, facts: f}, manifest.Platform(f.Status.Platform)
		t.target, err = o.Source.For(ctx, platform.Architecture(), platform.Flavor())
		if err == nil {
			t.action, err = decide(f, t.target, o)
		}
		if err == nil {
			err = checkChannel(t.action, t.target, o)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot upgrade %s, so nothing was changed: %w", n.name(), err)
		}
		o.Say(state + t.describe(f.Status))
		if t.action == leave {
			o.confirm(ctx, n)
			continue
		}
		if f.Status.Running.Version != t.target.Version {
			o.warnOfFailedChecks(n.name())
		}
		if t.action == send && t.target.HasPublisher() {
			o.Say(n.name() + ": then follows the channel of that release's publisher, and takes no more releases from a workstation")
		}
		// A node that has begun may hold the lock, and one that has failed is the best test.
		if _, hasFailed := f.Status.Rejected[t.target.Version]; hasFailed || f.Status.Update != nil {
			begun = append(begun, t)
		} else {
			fresh = append(fresh, t)
		}
	}
	if exempt == len(nodes) {
		return nil, errors.New("none of the nodes takes releases from a workstation")
	}
	return slices.Concat(begun, fresh), nil
}

// confirm holds up no other node's upgrade if it fails.
func (o Options) confirm(ctx context.Context, n Node) {
	if o.DryRun || o.LacksFixes {
		return
	}
	if err := n.confirm(ctx); err != nil {
		o.Say(n.name() + ": warning: cannot record that it is up to date: " + err.Error())
	}
}

// warnOfFailedChecks refuses nothing, because the new version may be the fix.
func (o Options) warnOfFailedChecks(node string) {
	for _, p := range o.Problems {
		if p.Node == node && p.Topic == overview.HealthTopic {
			o.Say(node + ": warning: these health checks fail already: " + p.Text + "; the health gate ignores a check that failed before the update; see 'sudo nodectl health' on the node")
		}
	}
}

func (o Options) watch(ctx context.Context, t turn) (outcome, error) {
	shown, struggles, advice := "", 0, leftRunning
	for {
		result, text := working, "waiting for it to respond again"
		f, err := t.node.observe(ctx)
		switch {
		case err == nil:
			result, text = judge(f.Status, t.target.Version)
		case errors.Is(err, errcode.NoUpdater): // as at each reboot
			text = "waiting for updated.service to start"
		case nodeapi.HasResponded(err):
			text = "waiting: " + err.Error()
		}
		if f.Status.State == control.Trial { // which cannot be cancelled
			advice = leftOnTrial
		}
		if result == struggling {
			struggles++
		}
		code := errcode.Of(f.Status.ErrorCode.Received(f.Status.Error))
		switch {
		case result == failed:
			return failed, code.Mark(errors.New(text))
		case struggles > maxStruggles:
			return failed, code.Mark(errors.New(text + "; " + leftRunning))
		case text == string(control.Preparing): // the updater's word for any brief step, also after the health gate
			shown = text
		case text != shown && ctx.Err() == nil:
			o.Say(t.node.name() + ": " + text)
			shown = text
		}
		if result == staged || result == upgraded {
			return result, nil
		}
		if !clock.Sleep(ctx, pollInterval) {
			return failed, fmt.Errorf("%w (%s); %s", context.Cause(ctx), shown, advice)
		}
	}
}
