package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// An arrivalFinder says which places get their data from a move or a restore. What such a place had before is no loss,
// is not newer than the image, and is in no conflict with the project's files. All other places keep their guards.
type arrivalFinder struct {
	facts   *state.Facts
	record  *state.Record
	request *request
	places  *placeFinder
}

// arrives reports whether a place of a service gets its data with the request. In a trial, the record says so.
func (f *arrivalFinder) arrives(s spec.Service, place spec.MountedPlace) bool {
	if !f.expectsAll(s) {
		return f.record.Arrived.Covers(s.Consent.Revision, place.Location)
	}
	mayBeUndone := slices.ContainsFunc(f.record.Restores[s.Name].Done(), func(r state.Restore) bool { return r.Covers(place.Location) })
	return mayBeUndone || slices.ContainsFunc(f.places.of(s), func(next spec.MountedPlace) bool { return spec.IsBelow(next.Location, place.Location) })
}

// expectsAll reports whether every place of a service is taken to get data, because the record cannot tell. That is
// so in a preview, which comes before the data, and if the stored record lacks the places that have arrived.
func (f *arrivalFinder) expectsAll(s spec.Service) bool {
	isUnrecorded := f.record.Data[s.Name].ArrivedFor == s.Consent.Revision && f.record.Arrived.Revision != s.Consent.Revision
	return s.Consent.Arriving && (f.request.Preview || isUnrecorded)
}

// isReplaced reports whether a service gets other data for a place that it leaves: in that place, or at its target.
func (f *arrivalFinder) isReplaced(s spec.Service, left spec.MountedPlace) bool {
	over := s.MountOver(left.Target)
	if over.Kind == spec.Inherited && f.expectsAll(s) { // its volume may not exist yet
		return true
	}
	return f.arrives(s, left) || slices.ContainsFunc(f.places.of(s), func(next spec.MountedPlace) bool { return next.Target == over.Target && f.arrives(s, next) })
}

// isNewcomer reports whether the node does not run a service so far. What it has of that service is from an earlier time.
func (f *arrivalFinder) isNewcomer(s spec.Service) bool {
	run := f.facts.Record.Runs[s.Name]
	return len(f.facts.Containers.Of(s.Name)) == 0 && (run.HasLeft || run.DefinitionID == "")
}

// isSuperseded reports whether a service can do without a place, because it gets its data from a move or a restore.
func (f *arrivalFinder) isSuperseded(s spec.Service, left spec.MountedPlace) bool {
	return s.Consent.Arriving && f.isNewcomer(s) || f.isReplaced(s, left)
}
