//go:build !client

package simulation

import (
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file models the updater and the health gate. It has no reboot lock, so the permit alone has to keep the invariants.

const (
	platform     = "x86-64/default"
	downloadTime = 5 * time.Second
	usersTime    = 10 * time.Second // between the two requests for the permit
	responseTime = 2 * time.Second  // so the driver acts on old facts, and the test needs fewer of its passes
	gateTime     = 8 * time.Second
)

// An update is what an updater has on disk besides its status, and its present work.
type update struct {
	isRepair  bool
	isActive  bool // the next boot starts it
	worked    baseline.Baseline[string]
	isUnasked bool // a fault has started the release on trial, so its fallback is a fault too
	isAiling  bool // the running release has failed late
	cancel    context.CancelFunc
}

func (n *node) strategy() string {
	if n.isManual {
		return "off"
	}
	return "auto"
}

func openBundle(context.Context, string, upgrades.Bundle) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("bundle")), nil
}

// updaters are the nodes as the driver on one of them reaches them.
type updaters struct{ from *node }

func (u updaters) call(ctx context.Context, target registry.Node, handle func(*node) error) (err error) {
	err = errors.New("no route to host")
	u.from.f.after(ctx, 10*time.Millisecond, func() {
		if n := u.from.f.byName[target.Name]; n.boot != nil && (n == u.from || !n.isCut && !u.from.isCut) {
			err = handle(n)
			n.touch()
		}
	})
	return err
}

func (u updaters) Observe(ctx context.Context, target registry.Node) (facts driver.Facts, err error) {
	err = u.call(ctx, target, func(n *node) error {
		facts = driver.Facts{TakesOrders: true, Status: n.status}
		facts.Status.Rejected = maps.Clone(n.status.Rejected)
		return nil
	})
	clock.Sleep(ctx, responseTime)
	return facts, err
}

func (u updaters) Apply(ctx context.Context, target registry.Node, o nodeapi.UpgradeOrder, _ io.Reader) error {
	return u.call(ctx, target, func(n *node) error {
		if n.isMidway() {
			return nodeapi.Failure{Text: "an update is under way", Code: errcode.Busy}.Err()
		}
		n.checkAdmitted(string(o.Root))
		n.beginUpdate(string(o.Root), o.IsRepair)
		return nil
	})
}

func (u updaters) Command(ctx context.Context, target registry.Node, c nodeapi.UpdaterCommand) error {
	return u.call(ctx, target, func(n *node) error {
		n.note("gets the command " + c.Verb)
		switch isRollback := c.Verb == "rollback"; {
		case isRollback && n.status.State == control.Trial && !n.isMigrating():
			n.cancel()
			n.fallBack("an operator has rolled it back")
		case n.isMidway():
			return nodeapi.Failure{Text: "an update is under way", Code: errcode.Busy}.Err()
		case isRollback:
			n.beginUpdate(n.status.Other.Version, true)
		case c.Verb == "cancel":
			n.endUpdate()
		}
		return nil
	})
}

func (n *node) isMidway() bool {
	return n.status.State == control.Trial || n.status.State == control.Rebooting
}

func (n *node) endUpdate() {
	if n.cancel != nil {
		n.cancel()
	}
	n.isActive, n.status.Update = false, nil
	n.wait(control.Unconfigured, "", "")
	n.drain(drainer.Update, false)
}

func (n *node) wait(state control.State, cause string, code errcode.Code) {
	n.status.State, n.status.Cause, n.status.ReasonCode, n.status.Reason = state, cause, code, cause
}

// work gives the updater another task, which begins when the one before has ended.
func (n *node) work(task func(context.Context, *boot)) {
	ctx, cancel := context.WithCancel(n.ctx)
	b := n.boot
	n.cancel = cancel
	n.f.tasks.Go(func() {
		clock.Sleep(ctx, time.Millisecond)
		task(ctx, b)
	})
}

func (n *node) beginUpdate(version string, isRepair bool) {
	n.note("gets the release " + version)
	n.endUpdate()
	n.isRepair, n.status.Update = isRepair, &control.Update{Version: version}
	n.status.State = control.Downloading
	n.work(n.install)
}

func (n *node) install(ctx context.Context, b *boot) {
	isStaged := false
	n.step(ctx, downloadTime, func() {
		if isStaged = n.isManual && !n.isRepair; isStaged {
			n.activate()
			n.wait(control.Waiting, "operator", errcode.AwaitsReboot)
		}
	})
	for tries := 0; !isStaged && ctx.Err() == nil; tries++ {
		cause := n.countDown(ctx, b)
		if cause == "" {
			return
		}
		n.step(ctx, 0, func() {
			n.drain(drainer.Update, false)
			n.wait(control.Waiting, cause, "")
		})
		clock.Sleep(ctx, min(time.Duration(tries+2)*time.Second, 15*time.Second))
	}
	if !isStaged && b.ctx.Err() == nil {
		b.asker.Return(permit.Update)
	}
}

// countDown reboots the node, or returns why it has not.
func (n *node) countDown(ctx context.Context, b *boot) (cause string) {
	isRepair, isPutOff := false, false
	n.step(ctx, 0, func() { isRepair = n.isRepair })
	if b.asker.Ask(ctx, permit.Update, isRepair) != nil {
		return "permit"
	}
	n.step(ctx, 0, func() { n.wait(control.Preparing, "", "") })
	n.step(ctx, time.Second, func() { isPutOff = time.Now().Before(n.hookUntil) })
	if isPutOff {
		b.asker.Return(permit.Update)
		return "hook"
	}
	n.step(ctx, usersTime, func() { n.drain(drainer.Update, true) })
	if !clock.Sleep(ctx, drainTime) || b.asker.Ask(ctx, permit.Update, isRepair) != nil {
		return "permit"
	}
	isRebooting := n.step(ctx, 0, func() {
		n.activate()
		n.wait(control.Rebooting, "", "")
		if !isRepair {
			n.checkAdmitted(n.status.Update.Version)
			n.checkCanary(n.f.contents[n.status.Update.Version])
		}
		n.shutDown("the release "+n.status.Update.Version, isRepair)
	})
	if !isRebooting {
		return "cancel"
	}
	return ""
}

// activate records what works, for the health gate.
func (n *node) activate() {
	n.isActive, n.worked = true, baseline.Baseline[string]{States: n.survey()}
}

// survey has the unit that only some configs have.
func (n *node) survey() map[string]baseline.State {
	states := map[string]baseline.State{"extra": baseline.Removed}
	if s := n.services[base]; s != nil && s.hasExtra {
		states["extra"] = baseline.Works
	}
	return states
}

// startUpdater chooses the slot at a boot.
func (n *node) startUpdater() {
	s := &n.status
	n.isAiling = false
	switch {
	case n.isActive:
		n.isUnasked = n.isLost
		n.isActive, s.Running, s.Other = false, control.Slot{Version: s.Update.Version}, control.Slot{Version: s.Running.Version, Status: "good"}
		n.wait(control.Trial, "", "")
		n.drain(drainer.Update, true)
		n.work(n.passGate)
	case s.State == control.Trial:
		n.drain(drainer.Update, true)
		n.work(n.passGate)
	case s.State == control.Rebooting:
		s.Running, s.Other = control.Slot{Version: s.Other.Version}, control.Slot{Version: s.Running.Version, Status: "failed"}
		n.endUpdate()
	case s.Update != nil:
		n.wait(control.Downloading, "", "")
		n.work(n.install)
	}
	if ctx := n.ctx; n.f.contents[s.Running.Version].failsLate {
		n.f.tasks.Go(func() { n.step(ctx, gateTime+lateFailure, func() { n.isAiling = true }) })
	}
}

func (n *node) passGate(ctx context.Context, _ *boot) {
	n.step(ctx, gateTime, func() {
		s := &n.status
		isWorse := n.f.contents[s.Running.Version].isBroken
		for thing, now := range n.survey() {
			isWorse = isWorse || n.worked.IsWorse(thing, now)
		}
		if isWorse {
			n.fallBack("the health gate has failed")
			return
		}
		s.Rejected = nil
		if n.isRepair {
			s.Rejected = map[string]string{s.Other.Version: "an operator has gone back"}
		}
		n.endUpdate()
	})
}

// fallBack asks nobody, like the health gate.
func (n *node) fallBack(reason string) {
	n.note("falls back: " + reason)
	if !n.f.contents[n.status.Running.Version].isBad() && strings.Contains(reason, "gate") {
		n.f.violate("a good release has failed its health gate on " + n.Name)
	}
	n.status.Rejected = map[string]string{n.status.Running.Version: reason}
	n.wait(control.Rebooting, "", "")
	if n.isLost = n.isUnasked; n.isLost {
		n.lastFault = time.Now()
	} else {
		n.checkMigration()
	}
	n.stop(bootTime)
}
