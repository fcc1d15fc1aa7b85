package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/update/internal/hook"
)

// hookRetry is the pause after a pre-reboot hook has said "not now".
const hookRetry = 5 * time.Minute

// An outcome is how an attempt to reboot into a version ended.
type outcome string

const (
	completed outcome = "completed" // the new version runs, and is kept
	failed    outcome = "failed"    // the node is back on the old version
	cancelled outcome = "cancelled" // the node did not reboot into the new version
)

// A resumption is a run of the post-reboot hooks that the node owes.
type resumption struct {
	From    string  `json:"from"`
	To      string  `json:"to"`
	Outcome outcome `json:"outcome"`
}

// A deferral is a pre-reboot hook's "not now". It is no fault.
type deferral string

func (d deferral) Error() string { return string(d) }

// checkHooksCanBeUndone finds what would leave the node drained: a hook of either kind that cannot run.
func (a *agent) checkHooksCanBeUndone() error {
	if _, err := hook.List(a.Root, hook.PreReboot); err != nil {
		return err
	}
	_, err := hook.List(a.Root, hook.PostReboot)
	return err
}

// drain withdraws the node's services, and runs the pre-reboot hooks.
func (a *agent) drain(ctx context.Context) error {
	if err := a.checkHooksCanBeUndone(); err != nil {
		return err
	}
	hooks, err := hook.List(a.Root, hook.PreReboot)
	if err != nil {
		return err
	}
	needsUndoing := len(hooks) > 0 || a.noded().InCluster()
	if needsUndoing && !a.record.Drained {
		if err := a.beginDraining(ctx); err != nil {
			return err
		}
	}
	a.withdrawServices(ctx)
	u := a.record.Update
	err = a.runHooks(ctx, hooks, "UPDATE_FROM="+u.From, "UPDATE_TO="+u.Image.Version)
	if refusal, ok := errors.AsType[hook.Failure](err); ok {
		return deferral(fmt.Sprintf("the pre-reboot hook %s says not now: %s", filepath.Base(refusal.Path), refusal.Reason))
	}
	if err != nil {
		return err
	}
	c := &a.countdown
	c.Drained, c.Repeated = true, c.Delayed
	c.Prepared, c.Rechecked = false, false
	return nil
}

// beginDraining notes what works before the hooks stop any of it, and that they need undoing.
func (a *agent) beginDraining(ctx context.Context) (err error) {
	a.undrained, err = a.Host.Baseline(ctx)
	if err != nil {
		return fmt.Errorf("cannot record what works on this node: %w", err)
	}
	a.record.Drained = true
	err = a.save()
	if err != nil {
		a.record.Drained = false
	}
	return err
}

// oweResumption schedules the post-reboot hooks for the update in progress.
func (a *agent) oweResumption(o outcome) {
	u := a.record.Update
	a.record.Resume = &resumption{From: u.From, To: u.Image.Version, Outcome: o}
	a.record.Drained = false
	a.undrained.Works = nil
	a.resumes = attempt{}
}

// resume runs the post-reboot hooks, and registers the node's services again.
func (a *agent) resume(ctx context.Context) error {
	hooks, err := hook.List(a.Root, hook.PostReboot)
	if err != nil {
		return err
	}
	r := a.record.Resume
	err = a.runHooks(ctx, hooks, "UPDATE_FROM="+r.From, "UPDATE_TO="+r.To, "UPDATE_OUTCOME="+string(r.Outcome))
	if err != nil {
		return err
	}
	if err := a.restoreServices(ctx); err != nil {
		return err
	}
	a.record.Resume = nil
	return a.save()
}

// runHooks stops at the first that fails.
func (a *agent) runHooks(ctx context.Context, paths []string, env ...string) error {
	runner := hook.Runner{Log: a.path(hookLogFile), AsUnit: a.Host.Systemd}
	for _, path := range paths {
		output, err := runner.Run(ctx, path, env)
		a.Log.WithFields(logrus.Fields{"hook": path, "output": output, "succeeded": err == nil}).Info("ran a hook")
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
}
