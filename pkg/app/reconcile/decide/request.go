package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A request has the services as far as they are resolved, and says what the purpose means for each.
type request struct {
	spec.Request

	record *state.Record

	onlyRescales bool // holds for all the services that the request changes
}

func (r *request) goesBack() bool { return r.Purpose == spec.Revert || r.Purpose == spec.Boot }

// changes reports whether an operator has asked for this definition of a service, and waits for the result.
func (r *request) changes(s spec.Service) bool { return r.Purpose == spec.Trial && s.Changed }

// rescales reports whether a trial only stops or starts a service, or changes the number of its containers. That does
// not ask for the image and the mounts of its definition, so the service keeps the image and the mounts of a failed revision.
func (r *request) rescales(s spec.Service) bool {
	settled, isKnown := r.record.Settled[s.Name]
	isAsSettled := isKnown && settled.Digest != "" && settled.Digest == s.Digest && settled.Is(s.Image)
	return r.changes(s) && isAsSettled && settled.Replicas != s.Replicas && s.Consent == project.Consent{}
}

// checks reports whether a service's problems are reported. A preview also reports the problems that a service has already, unless
// they would only stand in the way of another service's stop or start.
func (r *request) checks(s spec.Service) bool {
	return r.changes(s) || r.Preview && !r.onlyRescales
}

// spendConsents ends a consent when the node goes on to another document. It comes again with a
// revert, with new labels, and in a stored revision into which it was copied.
func (r *request) spendConsents() {
	if r.Preview {
		return
	}
	seen := r.record.Consents
	if seen.Document != r.Document {
		seen = state.Consents{Document: r.Document, Spent: slices.Concat(seen.Spent, seen.Open)}
	}
	for i, s := range r.Services {
		switch revision := s.Consent.Revision; {
		case r.Purpose != spec.Trial, revision == 0, slices.Contains(seen.Spent, revision):
			r.Services[i].Consent = project.Consent{}
		case !slices.Contains(seen.Open, revision):
			seen.Open = append(slices.Clone(seen.Open), revision)
		}
	}
	if len(seen.Open)+len(seen.Spent) > 0 && len(r.Services) > 0 {
		r.record.Consents = seen
	}
}

// inOrder returns each service after the services that it depends on.
func (r *request) inOrder() []spec.Service {
	ordered := make([]spec.Service, 0, len(r.Services))
	seen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		s, isWanted := r.Find(name)
		if !isWanted || seen[name] {
			return
		}
		seen[name] = true
		for _, d := range s.Dependencies {
			visit(d.Name)
		}
		ordered = append(ordered, s)
	}
	for _, s := range r.Services {
		visit(s.Name)
	}
	return ordered
}
