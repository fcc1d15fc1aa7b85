// Package errcode gives an error a code that crosses a connection, a pipe or the store beside its text.
// Programs decide by the code, and the text is only for people. The package does no I/O.
package errcode

import (
	"cmp"
	"errors"
)

// A Code says what kind of failure an error is. Test for it with errors.Is.
type Code string

// The codes. Other releases read them, so a value never changes. A reader treats an unknown code like Other.
const (
	Other     Code = "other"     // no caller tells it from other failures
	NotFound  Code = "not-found" // the node lacks the route, or what the request names
	Elsewhere Code = "elsewhere" // the service is not on this node
	Revoked   Code = "revoked"   // the caller's certificate
	TooLarge  Code = "too-large" // the response to a deployer's transaction

	Crashed     Code = "crashed" // a container has exited, or keeps restarting
	OutOfMemory Code = "out-of-memory"
	Unhealthy   Code = "unhealthy"
	NoImage     Code = "no-image"
	NoLookup    Code = "no-lookup" // of an image's tag
	NoDisk      Code = "no-disk"   // to restore data to

	NeedsConsent Code = "needs-consent" // a node has not tried a config, because that would take SSH access away

	BadSnapshot Code = "bad-snapshot" // another snapshot may work
	Damaged     Code = "damaged"      // the repository of backups
	NeedsRepair Code = "needs-repair" // likewise, and its owner has been told how to ask for a repair
	Shrunk      Code = "shrunk"       // the data of a backup

	NoUpdater    Code = "no-updater"    // updated is not running
	BadDelta     Code = "bad-delta"     // the whole release may work
	Busy         Code = "busy"          // with another release or reboot, so ask again soon
	NoBundle     Code = "no-bundle"     // no replica has a file of the release
	NoStore      Code = "no-store"      // it has no quorum, or takes no writes
	Halted       Code = "halted"        // an update does not go on by itself, or not soon
	AwaitsWindow Code = "awaits-window" // for reboots
	AwaitsPermit Code = "awaits-permit" // of the cluster, to reboot
	AwaitsReboot Code = "awaits-reboot" // by the operator
)

// Header has the code of an HTTP response whose body is the text of an error.
const Header = "Corebox-Error"

func (c Code) Error() string { return string(c) }

// Mark returns an error with the same text and this code, or nil for nil.
func (c Code) Mark(err error) error { return Cause{Code: c}.Mark(err) }

// Received returns the error that has arrived as a text with this code, or nil if there is no text.
func (c Code) Received(text string) error { return Cause{Code: c}.Received(text) }

// Of returns the code to send with an error: the outermost one that it has, or else Other. It returns "" for nil.
func Of(err error) Code { return CauseOf(err).Code }

// A Cause is a code, and the Compose service that has failed, if there is one.
type Cause struct {
	Code    Code   `json:"code,omitempty"`
	Service string `json:"service,omitempty"`
	// Group is set if the failure of a trial with several groups is plainly that of one.
	Group string `json:"group,omitempty"`
}

type marked struct {
	error
	cause Cause
}

func (m marked) Unwrap() error        { return m.error }
func (m marked) Is(target error) bool { return target == m.cause.Code }

// Mark is like Code.Mark. Where a field is empty, the error keeps what it had.
func (c Cause) Mark(err error) error {
	if err == nil {
		return nil
	}
	had := CauseOf(err)
	return marked{err, Cause{cmp.Or(c.Code, had.Code), cmp.Or(c.Service, had.Service), cmp.Or(c.Group, had.Group)}}
}

// Received is like Code.Received.
func (c Cause) Received(text string) error {
	if text == "" {
		return nil
	}
	c.Code = cmp.Or(c.Code, Other)
	return marked{errors.New(text), c}
}

// CauseOf is like Of.
func CauseOf(err error) Cause {
	m, isMarked := errors.AsType[marked](err)
	if !isMarked && err != nil {
		return Cause{Code: Other}
	}
	return m.cause
}
