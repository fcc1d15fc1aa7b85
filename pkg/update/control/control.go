// Package control is the API of the update daemon, HTTP and JSON on a unix socket, and its
// client. updatectl and the health gate call it; package agent serves it.
//
//	GET  /v1/status    Status
//	GET  /v1/watch     a Status per line, at every change; with ?passive=true, it ends when the daemon rests
//	GET  /v1/history   []Event, oldest first
//	GET  /metrics      Prometheus text
//	POST /v1/command   Command, answered with Status; root only
//
// This package is meant for other programs too: see docs/development/go-library.md.
package control

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Socket is where the daemon listens.
const Socket = "/run/corebox/updated.sock"

// A State is what the daemon is doing.
type State string

// The states.
const (
	Unconfigured State = "unconfigured"
	Idle         State = "idle"
	Checking     State = "checking"
	Downloading  State = "downloading"
	Validating   State = "validating"
	Waiting      State = "waiting" // with an update in progress
	Preparing    State = "preparing"
	Rebooting    State = "rebooting"
	Trial        State = "trial" // the health gate has not decided yet
)

// Status describes a node's updates.
type Status struct {
	State  State     `json:"state"`
	Reason string    `json:"reason,omitempty"` // why nothing is happening now
	Until  time.Time `json:"until,omitzero"`   // when that ends, if known
	Error  string    `json:"error,omitempty"`
	// The codes of Reason and Error, for programs.
	ReasonCode errcode.Code `json:"reasonCode,omitempty"`
	ErrorCode  errcode.Code `json:"errorCode,omitempty"`
	// Cause is the kind of thing that Reason names: lock, permit, hook, window, operator, users, rollout, retry or boot.
	Cause string `json:"cause,omitempty"`
	// Failed says that the last step of an update failed, not just a check or a report.
	Failed bool `json:"failed,omitempty"`
	// Manual says that the state is Unconfigured by choice: the node has neither a repository nor a trusted root.
	Manual bool `json:"manual,omitempty"`
	// Findings are warnings that say why the node is falling behind. They contain no secret.
	Findings []finding.Finding `json:"findings,omitempty"`
	// Problems are the same as text, by topic.
	Problems map[string]string `json:"problems,omitempty"`

	Running   Slot    `json:"running"`
	Other     Slot    `json:"other"`
	NextBoot  string  `json:"nextBoot"`
	Available string  `json:"available,omitempty"`
	Update    *Update `json:"update,omitempty"`
	Platform  string  `json:"platform,omitempty"`
	// Changes is what Available changes on this node; without one, what the running version changed.
	Changes *manifest.Changes `json:"changes,omitempty"`

	Channel  string `json:"channel"`
	Pin      string `json:"pin,omitempty"`
	Strategy string `json:"rebootStrategy"`
	// NextWindow is when the next reboot window opens. It is zero within a window, and for a node that has none.
	NextWindow time.Time `json:"nextWindow,omitzero"`
	// Overrides names the keys of update.conf that updatectl has overridden.
	Overrides []string          `json:"overrides,omitempty"`
	Rejected  map[string]string `json:"rejected,omitempty"` // reasons by version
	LastCheck time.Time         `json:"lastCheck,omitzero"` // that succeeded
	Reachable bool              `json:"reachable"`          // the last check succeeded
	NextCheck time.Time         `json:"nextCheck,omitzero"`
}

// Busy says whether the state is about to change by itself.
func (s Status) Busy() bool {
	return s.State == Checking || s.State == Downloading || s.State == Validating || s.State == Preparing
}

// A Slot is one of the two roots.
type Slot struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	Status  string `json:"status"`
}

// An Update is in progress.
type Update struct {
	Version string `json:"version"`
	Delta   bool   `json:"delta"`
	Done    int64  `json:"done"` // payload bytes
	Total   int64  `json:"total"`
}

// An Event is an entry of the history.
type Event struct {
	Time    time.Time `json:"time"`
	Kind    string    `json:"kind"`
	Version string    `json:"version"`
	Detail  string    `json:"detail,omitempty"`
}

// A Command is a verb of updatectl that changes something.
type Command struct {
	Verb string `json:"verb"` // check, apply, cancel, reboot, rollback, channel, pin
	// Value is the version for apply and pin, and the name for channel. For pin and channel,
	// "" returns to what the configuration says.
	Value          string `json:"value,omitempty"`
	Bundle         string `json:"bundle,omitempty"` // absolute path
	Root           string `json:"root,omitempty"`   // absolute path of a root.json to trust for Bundle
	AllowDowngrade bool   `json:"allowDowngrade,omitempty"`
	Reboot         string `json:"reboot,omitempty"` // never, now or force; "" follows the strategy
	// IsRepair lets the reboot for apply take down the last working instance of a service.
	IsRepair bool `json:"repair,omitempty"`
}
