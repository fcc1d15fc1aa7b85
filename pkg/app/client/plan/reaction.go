package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides what package run does after a step has failed.

// A Reaction is such a decision.
type Reaction int

// The reactions. Only the last three change anything.
const (
	ReportFailure   Reaction = iota // there is nothing to add to the failure
	ReportUnsettled                 // nobody knows yet how the restore ends
	ReportRestored                  // the restored services work, and another service fails
	ReportReverted                  // the nodes have put the earlier data back
	UndoRestore                     // the earlier data has to be put back
	SalvageRestore                  // there is no earlier data; see Salvage
	RevertProxy                     // the proxy gets its earlier settings again
)

// AfterFailedVerdict is for a plan whose steps are all done, and whose application does not work.
func (p Plan) AfterFailedVerdict(i Intent) Reaction {
	if i.Verb == SetProxy && len(p.Health.Domains) > 0 {
		return RevertProxy
	}
	return ReportFailure
}

// A FailedRestore has the facts about a restore that has failed after its revision was stored.
type FailedRestore struct {
	Verb Verb
	// IsSettled says that its revision is still the latest, and that its rollout has ended in Phase.
	IsSettled bool
	Phase     rollout.Phase
	// Works says that the rollout is done, and that all restored services work.
	Works     bool
	Displaced int // see project.Cause
}

// Reaction chooses between undo, salvage and leaving the data as it is.
func (f FailedRestore) Reaction() Reaction {
	switch {
	case !f.IsSettled:
		return ReportUnsettled
	case f.Works: // or one broken service would prevent every restore
		return ReportRestored
	case f.Displaced == 0:
		return SalvageRestore
	case f.Phase == rollout.Reverted:
		return ReportReverted
	case f.Verb == Undo:
		return ReportFailure
	}
	return UndoRestore
}

// A Salvage rolls a restored application out again, with the services that fail stopped. The revert of an application's first
// revision leaves the restored data on the nodes, and no revision. To repair that data, the owner needs a running database,
// or at least the definition of the stopped service.
type Salvage struct {
	Entries []project.Entry // each after the services that it depends on
}

// Next returns the services to stop in the next rollout, given the stopped services and the failure of the last rollout.
// It returns nil if another rollout would be the same.
func (s Salvage) Next(stopped []string, failure *rollout.Failure) (names []string) {
	failed := errcode.CauseOf(failure.Err()).Service
	for _, e := range s.Entries {
		if e.Name == failed || overlaps(e.After, names) || slices.Contains(stopped, e.Name) {
			names = append(names, e.Name)
		}
	}
	if len(names) == len(stopped) {
		return nil
	}
	return names
}

// MayHaveConverted reports whether a new image may have converted data. A failed rename then does not go back.
func (p Plan) MayHaveConverted(wanted State) bool {
	return slices.ContainsFunc(p.Risks, func(r Risk) bool {
		s, _ := wanted.Find(r.Service)
		return r.Kind == Irreversible && !s.Once
	})
}
