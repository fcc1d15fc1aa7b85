package plan

import (
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/config"
)

// rebootReserve is the end of a window in which the node no longer waits for a job or a backup. It is for the lock, the
// hooks and the warning.
const rebootReserve = 15 * time.Minute

// taskPatience is how long a node without a window waits for its jobs and backups. `nodectl upgrade` waits twice as long.
const taskPatience = 30 * time.Minute

// Next returns the next step.
func Next(f Facts) Step {
	booted := !f.Trial && !f.Booting
	switch {
	case f.Rebooting:
		return Step{Action: Wait, Reason: "rebooting into " + f.Version}
	case f.Countdown.Confirmed && f.Phase == Activated && booted: // nothing comes between the last request for the permit and the reboot
		return f.updating()
	case f.Phase == Tried && !f.Trial && f.due(f.RetryAt):
		return Step{Action: Conclude}
	case f.Resuming && booted && f.due(f.ResumeAt):
		return Step{Action: Resume, Cause: ForHook, Reason: "running the post-reboot hooks"}
	case f.Owed && booted && !f.Resuming && f.due(f.UnlockAt): // no other node drains while this one is drained
		return Step{Action: Unlock}
	case f.Unsent && !f.Invalid && f.due(f.ReportAt):
		return Step{Action: Report}
	case f.polls() && f.due(f.CheckAt):
		return Step{Action: Check}
	case f.Trial:
		return waitFor(ForBoot, "the running version has not passed the health gate yet", time.Time{})
	case f.Phase == Tried:
		return f.retry()
	case f.Phase == None:
		return f.idle()
	}
	return f.updating()
}

func (f Facts) due(t time.Time) bool { return !f.Now.Before(t) }

// polls says whether the node contacts the repository by itself.
func (f Facts) polls() bool {
	requestedOnline := f.Requested && !f.Offline
	hasReason := f.Config.Automatic || requestedOnline
	return !f.Invalid && f.Config.Configured() && hasReason
}

// LeftToOperator says whether somebody else reboots the node into its update.
func (f Facts) LeftToOperator() bool {
	neverByItself := f.Urgency == ByStrategy && f.Config.Strategy == config.Off
	return f.Urgency == Never || neverByItself
}

func (f Facts) retry() Step {
	if f.Denied != "" {
		return waitFor(ForPermit, f.Denied, time.Time{})
	}
	if f.Deferred != "" {
		return waitFor(ForHook, f.Deferred, f.RetryAt)
	}
	return waitFor(ForRetry, "retrying after an error", f.RetryAt)
}

// obstacle returns the Wait of a node that may not follow the repository's offer now.
func (f Facts) obstacle() (Step, bool) {
	var wait Step
	switch {
	case f.Urgency == Force && f.Phase >= Staged:
	case f.Invalid:
		wait = waitFor(ForRetry, "the configuration is invalid", time.Time{})
	case f.Offline:
	case !f.Config.Configured():
		wait = waitFor(ForOperator, Setup, time.Time{})
	case !f.polls():
		wait = waitFor(ForOperator, "automatic updates are off", time.Time{})
	case !f.Checked:
		wait = waitFor(ForRetry, "the last check failed", f.CheckAt)
	default:
		wait = waitFor(ForRollout, f.Offer.Hold, f.Offer.At)
	}
	return wait, wait.Reason != ""
}

func (f Facts) idle() Step {
	wait, blocked := f.obstacle()
	switch {
	case blocked:
		return wait
	case !f.due(f.RetryAt):
		return f.retry()
	}
	return Step{Action: Begin}
}

func (f Facts) updating() Step {
	wait, blocked := f.obstacle()
	// A pin needs no repository. A version below it may be a required step.
	beyondPin := !f.Requested && f.Config.Pin != "" && esp.CompareVersions(f.Version, f.Config.Pin) > 0
	offerIsCurrent := f.Checked && !f.Invalid && !f.Offline
	nothingToAwait := f.Checked || !f.polls()
	// An outage or a typing error is no decision against an update that is already activated.
	blockedOnPurpose := blocked && !f.Invalid && nothingToAwait
	windowOpens, windowCloses := f.Config.Windows.Next(f.Now)
	lastChance := windowCloses.Add(-rebootReserve)
	if windowCloses.IsZero() {
		lastChance = f.BusySince.Add(taskPatience)
	}
	awaitsTask := f.Task != "" && !f.due(lastChance) && !f.Countdown.Drained
	switch {
	case !f.due(f.RetryAt) && f.Refused == "":
		return f.hold(f.retry())
	case beyondPin:
		return Step{Action: Cancel, Reason: "pinned to " + f.Config.Pin}
	case offerIsCurrent && f.Offer.Version() == "":
		return Step{Action: Cancel, Reason: "no longer offered to this node"}
	case offerIsCurrent && f.Offer.Version() != f.Version:
		return Step{Action: Cancel, Reason: "superseded by " + f.Offer.Version()}
	case blockedOnPurpose && f.Phase == Activated:
		return Step{Action: Deactivate}
	case blocked:
		return f.hold(wait)
	case f.Phase == Partial:
		return Step{Action: Download}
	case !f.Validated:
		return Step{Action: Validate}
	case f.Booting && f.Urgency != Force:
		return f.hold(waitFor(ForBoot, "the node has not finished booting", time.Time{}))
	case !f.due(f.PostponedUntil):
		return f.hold(waitFor(ForRetry, f.Version+" was given up during an outage, and will be tried again", f.PostponedUntil).with(errcode.Halted))
	case f.Resuming && f.Urgency != Force:
		return f.hold(waitFor(ForHook, "the post-reboot hooks have not succeeded yet", f.ResumeAt))
	case f.LeftToOperator():
		return f.leaveToOperator()
	case f.Urgency == ByStrategy && !f.due(windowOpens):
		return f.hold(waitFor(ForWindow, "outside the reboot window", windowOpens).with(errcode.AwaitsWindow))
	case f.Urgency == ByStrategy && awaitsTask:
		return f.hold(waitFor(ForWindow, f.Task+" is still running", lastChance))
	}
	return f.countDown()
}

// hold makes sure that a node never waits drained, or with the lock in its hand.
func (f Facts) hold(wait Step) Step {
	if f.Claimed || f.Drained || f.Countdown != (Countdown{}) {
		wait.Action = Abort
	}
	return wait
}

func (f Facts) leaveToOperator() Step {
	switch {
	case f.Phase == Activated:
		return f.hold(waitFor(ForOperator, f.Version+" starts at the next reboot; run 'updatectl reboot'", time.Time{}).with(errcode.AwaitsReboot))
	case !f.Countdown.Prepared:
		return Step{Action: Prepare}
	case !f.Countdown.Rechecked && !f.Offline:
		return Step{Action: Check}
	}
	return Step{Action: Activate}
}

func (f Facts) countDown() Step {
	c, forced := f.Countdown, f.Urgency == Force
	needsLock := !c.Locked && !forced && f.Config.Strategy.Locks()
	usersHaveTime := f.Urgency == ByStrategy && !f.due(c.RebootAt)
	needsRepeating := c.Early() && !usersHaveTime
	hooksDue := !c.Drained || needsRepeating
	needsHooks := !forced && hooksDue
	ask := Step{Action: Ask, Cause: ForPermit, Reason: "asking for the permit to reboot"}
	switch {
	case needsLock && !f.due(f.RetryAt):
		return waitFor(ForLock, f.Refused, time.Time{})
	case needsLock:
		return Step{Action: Lock, Cause: ForLock, Reason: "asking for the reboot lock"}
	case !c.Permitted && !forced:
		return ask
	case needsHooks:
		return Step{Action: Drain, Cause: ForHook, Reason: "running the pre-reboot hooks"}
	case c.RebootAt.IsZero():
		return Step{Action: Warn}
	case !c.Prepared:
		return Step{Action: Prepare}
	case !c.Rechecked && !f.Offline && !forced:
		return Step{Action: Check}
	case f.Phase != Activated:
		return Step{Action: Activate}
	case usersHaveTime:
		return waitFor(ForUsers, "logged-in users were warned of the reboot", c.RebootAt)
	case !c.Confirmed && !forced:
		return ask
	}
	return Step{Action: Reboot}
}

// Delay is how long logged-in users get before the reboot: at most half of what is left of
// the window, so that a short window is not missed every time.
func Delay(c config.Config, now time.Time) time.Duration {
	if _, end := c.Windows.Next(now); !end.IsZero() {
		return min(c.RebootDelay, end.Sub(now)/2)
	}
	return c.RebootDelay
}

// Backoff is the pause after a number of consecutive failures: doubling from two seconds up
// to limit, which is also the pause after a success. random, in [0,1), spreads it by ±25%.
func Backoff(failures int, limit time.Duration, random float64) time.Duration {
	if failures > 0 {
		limit = min(limit, time.Second<<min(failures, 24))
	}
	return time.Duration(float64(limit) * (0.75 + random/2))
}
