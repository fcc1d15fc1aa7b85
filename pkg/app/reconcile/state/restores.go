package state

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A Restore replaces the data of a service that the node runs, as a part of one revision's trial.
type Restore struct {
	Phase    Phase  `json:"phase"`
	Revision int    `json:"revision"`
	Document string `json:"document"`
	// Reverts are the documents that the node may be taken back to if the trial fails.
	Reverts   []string   `json:"reverts"`
	Exchanges []Exchange `json:"exchanges"`
	// InUse has the paths of each service's data before the restore, whose revision may not mount them all. An undo needs them.
	InUse map[string][]string `json:"inUse,omitempty"`
	// Brings is known for the undoing of a restore, and Displaced once the data is replaced.
	Brings    *Provenance `json:"brings,omitempty"`
	Displaced *Provenance `json:"displaced,omitempty"`
	// Previous is the restore that can be undone if this restore fails. It has no Previous of its own.
	Previous *Restore `json:"previous,omitempty"`
	// Earlier are the restores before Previous, newest first. They have neither of these two fields.
	Earlier []Restore     `json:"earlier,omitempty"`
	Unknown codec.Unknown `json:",embed"`
}

// A Phase is how far a Restore has come.
type Phase string

// The phases.
const (
	Staged    Phase = "staged"    // its data waits for the trial
	Installed Phase = "installed" // a revert brings back what it has displaced
	Kept      Phase = "kept"      // only an undo does
	Cancelled Phase = "cancelled" // the earlier data is in use
)

// An Exchange is a Swap that can be taken back.
type Exchange struct {
	Swap
	Arrival  Arrival
	Rejected string // where the staged data is kept then
}

// A Provenance is what the record says about a service's data. It goes aside with the data, and comes back with it.
type Provenance struct {
	Data           Data                 `json:"data"`
	Writers        map[string][]History `json:"writers,omitempty"`
	KeptDefinition string               `json:"keptPart,omitempty"`
	KeepsImage     bool                 `json:"keepsImage,omitempty"`
}

// InEffect returns the last restore whose data the service has got and kept, or nil.
func (r Restore) InEffect() *Restore {
	if r.Phase != Installed && r.Phase != Kept {
		return r.Previous
	}
	r.Previous, r.Earlier = nil, nil
	return &r
}

// Done returns the restores whose data the service has got and kept, newest first. Each may have left a displaced copy.
func (r Restore) Done() (all []Restore) {
	if r.Phase == Installed || r.Phase == Kept {
		all = append(all, *r.InEffect())
	}
	if r.Previous != nil {
		all = append(all, *r.Previous)
	}
	return append(all, r.Earlier...)
}

// Of returns the restore in Done that a revision has made, or nil.
func (r Restore) Of(revision int) *Restore {
	if done, found := lists.Find(r.Done(), func(done Restore) bool { return done.Revision == revision }); found {
		return &done
	}
	return nil
}

// After returns the restore as the successor of another. It remembers as many as a group's history can have.
func (r Restore) After(last Restore) Restore {
	if done := last.Done(); len(done) > 0 {
		r.Previous, r.Earlier = &done[0], done[1:min(len(done), KeptRevisions)]
	}
	return r
}

// Covers reports whether the restore replaces a location.
func (r Restore) Covers(location string) bool {
	return slices.ContainsFunc(r.Exchanges, func(e Exchange) bool { return spec.IsBelow(e.Arrival.Location, location) })
}

// ProvenanceOf returns the provenance of the data which a restore is about to displace.
func (r Record) ProvenanceOf(service string, restore Restore) *Provenance {
	writers := maps.Clone(r.Writers)
	maps.DeleteFunc(writers, func(location string, _ []History) bool { return !restore.Covers(location) })
	return &Provenance{r.Data[service], writers, r.KeptDefinitions[service], r.Runs[service].KeepsImage}
}

// NoteRestore follows the swaps that have installed or cancelled a restore.
func (r Record) NoteRestore(service string, restore Restore) {
	r.Restores[service] = restore
	known := restore.Brings
	if restore.Phase == Cancelled {
		known = restore.Displaced
		r.Data[service] = known.Data
	}
	if known == nil {
		known = &Provenance{}
	}
	maps.DeleteFunc(r.Writers, func(location string, _ []History) bool { return restore.Covers(location) })
	maps.Copy(r.Writers, known.Writers)
	run := r.Runs[service]
	run.KeepsImage, run.MigratesUntil = known.KeepsImage, time.Time{}
	r.Runs[service] = run
	if known.KeptDefinition != "" {
		r.KeptDefinitions[service] = known.KeptDefinition
	}
}

// KeepRestore makes an installed restore final. What a failed migration did has gone aside with the displaced data.
func (r *Record) KeepRestore(service string) {
	restore := r.Restores[service]
	restore.Phase = Kept
	r.Restores[service] = restore
	for name, run := range r.Runs {
		run.HasFailed = false
		r.Runs[name] = run
	}
}
