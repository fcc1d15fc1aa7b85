package state

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// A Preparation is work that a service may do on its data before it serves, and that it does not take up again once it
// was interrupted. The official database images skip their init scripts as soon as the data directory is not empty.
type Preparation struct {
	Kind  PreparationKind `json:"kind"`
	Began time.Time       `json:"began"`
	// Replaces says that another container of the service ran until then, which a revert would bring back.
	Replaces bool `json:"replaces,omitempty"`
	// HasWorked says that a trial has passed the service. Without a health check, that says little about the work.
	HasWorked bool `json:"hasWorked,omitempty"`
}

// A PreparationKind is empty for a start on data that the image has run on before.
type PreparationKind string

// The kinds.
const (
	Initialising PreparationKind = "initialising" // the first start on empty data
	Converting   PreparationKind = "converting"   // the first start on data that another image has written
)

// A Crash is an exit of a container during a trial, after which its restart policy has started it again.
type Crash struct {
	Service  string          `json:"service"`
	ExitCode string          `json:"exitCode,omitempty"` // empty if the engine no longer knows it
	Output   string          `json:"output,omitempty"`   // the last lines before the exit, redacted
	During   PreparationKind `json:"during,omitempty"`
	// Began is when the container first started, and Ended is the time of the exit.
	Began, Ended time.Time `json:"-"`
}

// HasWritten reports whether a service has written to any of the places that it last had.
func (f *Facts) HasWritten(service string) bool {
	return slices.ContainsFunc(f.Record.Data[service].Places, func(p spec.MountedPlace) bool { return !p.ReadOnly && f.Written[p.Location] })
}
