// Package plan is the updater's state machine. Select picks a release, and Next turns what
// is known about a node into its next step. It has no I/O, clock or goroutine: package agent
// gathers the facts and carries out the steps.
package plan

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/config"
)

// A Phase is how far an update has come.
type Phase int

// The phases, in order.
const (
	None      Phase = iota
	Partial         // the idle slot is being written
	Staged          // the idle slot is whole, and not bootable
	Activated       // the next boot tries it
	Tried           // the node has rebooted since
)

// An Urgency is an operator's order that overrides the reboot strategy.
type Urgency string

// The orders.
const (
	ByStrategy Urgency = ""
	Never      Urgency = "never" // at the operator's next reboot
	Now        Urgency = "now"   // without window and delay, but with the lock and the permit
	Force      Urgency = "force" // also without the lock, the permit and the last check
)

// Facts are the state of a node at one moment.
type Facts struct {
	Now       time.Time
	Config    config.Config
	Invalid   bool // the configuration has errors
	Trial     bool // the running version has not passed the health gate
	Booting   bool // the health gate is still running
	Rebooting bool
	Task      string // the unit of a scheduled job or backup that is running, or ""
	// BusySince is when the node, with an update ready, began to find a Task each time that it looked.
	BusySince time.Time

	Offer   Offer
	Checked bool // the last check succeeded, so Offer is current

	Phase     Phase
	Version   string // of the update in progress
	Requested bool   // by an operator
	Offline   bool   // a bundle or a rollback, which the repository has no say in
	Urgency   Urgency
	Validated bool // the staged version accepted the stored configuration

	Countdown Countdown
	Claimed   bool // the node may be holding a reboot lock
	Owed      bool // a lock from an earlier update has not been released
	Drained   bool // pre-reboot hooks may have run
	Resuming  bool // the post-reboot hooks have yet to succeed
	Unsent    bool // there are events for the Omaha server

	// Earliest times for the next check and for the retry of failed steps.
	CheckAt, RetryAt, ResumeAt, UnlockAt, ReportAt time.Time

	Refused  string // why the lock was not granted
	Denied   string // why the permit was not granted
	Deferred string // why a pre-reboot hook said "not now"
	// PostponedUntil is when a version that was given up during an outage is tried again.
	PostponedUntil time.Time
}

// A Countdown is the progress of the last steps before a reboot. It starts over whenever the
// node has to wait for anything but the lock or its users.
type Countdown struct {
	Locked bool
	// Permitted says that the permit was granted, BEFORE the hooks. Confirmed says that it was granted again, AFTER all other steps.
	Permitted, Confirmed bool

	Drained  bool      // the pre-reboot hooks have agreed
	RebootAt time.Time // as announced to users; zero before the warning
	// Delayed says that users were given time. The steps from the hooks to the activation run
	// before it, so that a user's own reboot starts the update, and are Repeated after it.
	Delayed, Repeated bool
	Prepared          bool
	Rechecked         bool // a check succeeded after Prepared
}

// Early says that the steps have yet to be repeated.
func (c Countdown) Early() bool { return c.Delayed && !c.Repeated }

// An Action is one step of the agent.
type Action string

// The actions.
const (
	Wait       Action = "wait"
	Check      Action = "check"
	Begin      Action = "begin"
	Download   Action = "download"
	Validate   Action = "validate"
	Lock       Action = "lock"
	Ask        Action = "ask"   // for the permit
	Drain      Action = "drain" // run the pre-reboot hooks
	Warn       Action = "warn"
	Prepare    Action = "prepare" // record what works, for the health gate
	Activate   Action = "activate"
	Reboot     Action = "reboot"
	Conclude   Action = "conclude" // record how the trial ended
	Deactivate Action = "deactivate"
	Abort      Action = "abort" // end the countdown, and give up the lock and the permit
	Cancel     Action = "cancel"
	Resume     Action = "resume" // run the post-reboot hooks
	Unlock     Action = "unlock"
	Report     Action = "report"
)

// A Cause is the kind of thing that an update waits for. It is a label of the metrics.
type Cause string

// The causes.
const (
	ForLock     Cause = "lock"
	ForPermit   Cause = "permit" // another disruption, a migration, the quorum or the last instance of a service
	ForHook     Cause = "hook"
	ForWindow   Cause = "window"
	ForOperator Cause = "operator" // to reboot, or to turn updates on
	ForUsers    Cause = "users"
	ForRollout  Cause = "rollout" // the publisher or the Omaha server holds it
	ForRetry    Cause = "retry"   // after an error or an outage
	ForBoot     Cause = "boot"    // the health gate
)

// Causes lists every Cause.
func Causes() []Cause {
	return []Cause{ForLock, ForPermit, ForHook, ForWindow, ForOperator, ForUsers, ForRollout, ForRetry, ForBoot}
}

// A Step is what to do next. Reason, Cause and Until explain a step that waits or gives up.
type Step struct {
	Action Action
	Reason string
	Cause  Cause
	Code   errcode.Code // of Reason, if a client acts on it
	Until  time.Time    // zero if unknown
}

func waitFor(cause Cause, reason string, until time.Time) Step {
	return Step{Action: Wait, Cause: cause, Reason: reason, Until: until}
}

func (s Step) with(code errcode.Code) Step {
	s.Code = code
	return s
}

// Setup tells an operator how to configure a repository.
const Setup = "updates are not set up: put REPOSITORY=URL in /etc/corebox/update.conf and the repository's root.json in /etc/corebox/update-root.json, or run 'nodectl upgrade' on a workstation"
