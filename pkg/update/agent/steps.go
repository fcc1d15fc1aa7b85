package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// lockPoll is the pause between two requests for the reboot lock.
const lockPoll = 15 * time.Second

// batchPoll replaces it for a node whose batch has begun. The last batch may still be releasing the lock.
const batchPoll = time.Second

// perform carries out a step and schedules its retry. Every step may be repeated, so a
// command interrupts all but the reboot.
func (a *agent) perform(ctx context.Context, step plan.Step) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if step.Action != plan.Reboot && step.Action != plan.Conclude {
		a.mu.Lock()
		a.interrupt = cancel
		a.mu.Unlock()
		if len(a.commands) > 0 {
			return
		}
	}
	err := a.execute(ctx, step)
	if err != nil && ctx.Err() != nil {
		return
	}
	if isFault(err) {
		a.board.failures.Add(1)
		a.Log.WithError(err).WithField("step", step.Action).Warn("update step failed")
	}
	after := func(pause time.Duration) time.Time {
		return time.Now().Add(plan.Backoff(0, min(pause, a.config.Interval), rand.Float64()))
	}
	_, refused := errors.AsType[lock.Refusal](err)
	_, deferred := errors.AsType[deferral](err)
	_, denied := errors.AsType[permitRefusal](err)
	switch {
	case step.Action == plan.Check, step.Action == plan.Abort:
	case step.Action == plan.Resume:
		a.resumes.done(err, min(hookRetry, a.config.Interval))
	case step.Action == plan.Unlock:
		a.unlocks.done(err, time.Minute)
	case step.Action == plan.Report:
		a.reports.done(err, a.config.Interval)
	case refused && errors.Is(err, errcode.Busy):
		a.steps = attempt{err: err, next: after(batchPoll)}
	case refused:
		a.steps = attempt{err: err, next: after(lockPoll)}
	case denied:
		a.steps = attempt{err: err, next: after(a.asks.pause(a.config.Strategy))}
	case deferred:
		a.steps = attempt{err: err, next: after(hookRetry)}
	case err != nil:
		a.steps.done(err, a.config.Interval)
	default:
		a.steps.err = nil // the count stays, in case a later step keeps failing
	}
}

// isFault tells an error from being told to wait.
func isFault(err error) bool {
	_, refused := errors.AsType[lock.Refusal](err)
	_, deferred := errors.AsType[deferral](err)
	_, denied := errors.AsType[permitRefusal](err)
	return err != nil && !refused && !deferred && !denied
}

func (a *agent) execute(ctx context.Context, step plan.Step) error {
	switch step.Action {
	case plan.Check:
		return a.check(ctx)
	case plan.Begin:
		return a.begin(a.updateFor(a.offer()))
	case plan.Download:
		return a.download(ctx)
	case plan.Validate:
		return a.validate(ctx)
	case plan.Lock:
		if err := a.checkHooksCanBeUndone(); err != nil { // a FleetLock server would drain the node for nothing
			return err
		}
		return a.acquire(ctx)
	case plan.Ask:
		return a.askPermit(ctx)
	case plan.Drain:
		return a.permit().During(ctx, func() error { return a.drain(ctx) })
	case plan.Warn:
		a.warn()
		return nil
	case plan.Prepare:
		return a.prepare(ctx)
	case plan.Activate:
		return a.activate()
	case plan.Reboot:
		wanted := a.record.Update.Image.Version
		if a.slots.Next != wanted { // it would reboot for ever
			return fmt.Errorf("cannot reboot into %s: the bootloader would start %s; remove the default entry from loader/loader.conf or clear it in the boot menu", wanted, cmp.Or(a.slots.Next, "another entry"))
		}
		return a.reboot(ctx)
	case plan.Conclude:
		return a.conclude()
	case plan.Deactivate:
		return a.deactivate()
	case plan.Abort:
		if err := a.abort(step.Reason); err != nil {
			return err
		}
		return a.save()
	case plan.Cancel:
		return a.cancel(step.Reason)
	case plan.Resume:
		return a.resume(ctx)
	case plan.Unlock:
		return a.release(ctx)
	case plan.Report:
		return a.report(ctx)
	}
	return fmt.Errorf("cannot perform step %q", step.Action)
}

// updateFor downloads nothing for a rollback to the version that the other slot still holds.
func (a *agent) updateFor(offer plan.Offer) *update {
	image, other := offer.Release.Image, a.slots.Other
	installed := other.Status == bootdisk.Good && other.RootHash == image.RootHash
	reused := offer.Recall && installed
	return &update{Image: image, Recall: offer.Recall, Reused: reused, Staged: reused}
}

func (a *agent) begin(u *update) error {
	u.From, u.Started = a.slots.Running.Version, time.Now()
	// The slot that shows a failure is about to be overwritten. Older rejections stay, since
	// they count again after a rollback.
	maps.Copy(a.record.Rejected, a.rejected())
	a.record.Update, a.steps, a.validated = u, attempt{}, time.Time{}
	a.note("started", u.describe())
	a.tell(omaha.DownloadStarted, "")
	return a.save()
}

func (a *agent) validate(ctx context.Context) error {
	a.validated = time.Time{}
	if u := a.record.Update; u.Urgency != plan.Force {
		err := a.Host.Validate(ctx, a.slots.Other.Device)
		if errors.Is(err, context.DeadlineExceeded) {
			stillActive := a.deactivate()
			return errors.Join(fmt.Errorf("cannot check this node's configuration with %s, perhaps because the node is busy: %w", u.Image.Version, err), stillActive)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("%s does not accept this node's configuration: %w", u.Image.Version, err), a.deactivate())
		}
	}
	if err := a.provideExtensions(ctx); err != nil {
		return errors.Join(err, a.deactivate())
	}
	a.validated = time.Now()
	return nil
}

func (a *agent) warn() {
	u, now := a.record.Update, a.now()
	at := now
	if u.Urgency == plan.ByStrategy {
		at = now.Add(plan.Delay(a.config, now))
	}
	message := fmt.Sprintf("This node reboots into corebox %s at %s. See 'updatectl status'.", u.Image.Version, at.Format("15:04:05 MST"))
	sessions := a.Host.Broadcast(message)
	a.countdown.RebootAt = now
	if sessions > 0 && at.After(now) {
		a.countdown.RebootAt, a.countdown.Delayed = at, true
	}
}

func (a *agent) prepare(ctx context.Context) error {
	if time.Since(a.validated) > 10*time.Second { // the configuration may have changed while the node waited
		if err := a.validate(ctx); err != nil {
			return err
		}
	}
	baseline, err := a.Host.Baseline(ctx)
	if err != nil {
		return fmt.Errorf("cannot record what works on this node: %w", err)
	}
	u := a.record.Update
	baseline.Works[gate.Repository] = a.checked() && !u.offline()
	baseline.Final = !a.countdown.RebootAt.IsZero() && !a.countdown.Early()
	baseline.Drained = a.record.Drained
	baseline.Restore(a.undrained)
	if err := baseline.Save(a.Dir, u.Image.Version); err != nil {
		return err
	}
	if a.countdown.Locked && u.Urgency != plan.Force { // quorum may have changed during the delay
		if err := a.acquire(ctx); err != nil {
			return errors.Join(err, a.abort(err.Error()))
		}
	}
	a.countdown.Prepared = true
	return nil
}

func (a *agent) activate() error {
	u := a.record.Update
	u.ActivatedIn = a.Host.BootID
	if err := a.save(); err != nil {
		return err
	}
	err := a.disk.Activate()
	if err != nil && u.Reused { // the slot may have rotted, which a download repairs
		u.Reused, u.Staged, u.ActivatedIn = false, false, ""
		a.validated = time.Time{}
	}
	return err
}

func (a *agent) deactivate() error {
	if a.slots.Other.Status == bootdisk.Trial {
		if err := a.disk.Deactivate(); err != nil {
			return err
		}
	}
	a.record.Update.ActivatedIn = ""
	if err := a.save(); err != nil {
		return err
	}
	return gate.Forget(a.Dir, a.record.Update.Image.Version)
}

func (a *agent) reboot(ctx context.Context) error {
	a.note("rebooting", "")
	if err := a.save(); err != nil {
		return err
	}
	err := a.Host.Reboot(context.WithoutCancel(ctx)) // an embedded agent is stopped as soon as its status says so
	a.rebooting = err == nil
	return err
}

// abort ends the countdown. Later steps, which may need retries, run the post-reboot hooks and
// release the lock.
func (a *agent) abort(reason string) error {
	delayed := a.countdown.Delayed
	a.countdown = plan.Countdown{}
	a.record.owe(nil)
	if a.record.Drained && a.record.Update != nil {
		a.oweResumption(cancelled)
	}
	if !delayed {
		return nil
	}
	a.Host.Broadcast("The reboot is cancelled: " + printable(reason) + ".")
	return a.deactivate() // it was activated for the users who were warned
}

func (a *agent) cancel(reason string) error {
	withdrawn := a.withdrawals.known.Reason(a.record.Update.Image.RootHash)
	if withdrawn != "" {
		reason = "withdrawn: " + withdrawn
	}
	if err := a.deactivate(); err != nil {
		return err
	}
	if err := a.abort(reason); err != nil {
		return err
	}
	a.note("cancelled", reason)
	a.tell(omaha.Cancelled, reason)
	return a.finish()
}
