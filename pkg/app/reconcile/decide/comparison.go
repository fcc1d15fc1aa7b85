package decide

import (
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A comparer tells whether a service's containers are what its definition asks for.
type comparer struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	containers *containerView
}

func (cr *comparer) hasCompleted(s spec.Service) bool {
	return health.Completed(cr.facts.Status, s.Name).Problem == ""
}

// fingerprint changes with all that replaces a service's containers, except for its image and its hosts.
func (cr *comparer) fingerprint(s spec.Service) string {
	inputs := []string{s.Digest, strconv.FormatBool(s.Balanced)}
	if s.Once {
		inputs = append(inputs, cr.request.Document)
	}
	for _, place := range s.Redirected {
		inputs = append(inputs, place.Target, place.Location)
	}
	for _, d := range s.Dependencies {
		if other, isHere := cr.request.Find(d.Name); isHere && d.Restart {
			inputs = append(inputs, other.Digest, other.Image.Name, strconv.Itoa(other.Replicas))
		}
	}
	return strings.Join(inputs, " ")
}

// isRecorded reports whether the record says what a service's containers were made from.
func (cr *comparer) isRecorded(s spec.Service) bool {
	hash := cr.record.Runs[s.Name].ConfigHash
	return !slices.ContainsFunc(cr.containers.remaining.Of(s.Name), func(c *state.Container) bool { return c.ConfigHash != hash })
}

// isCurrent reports whether a service's containers are expected to stay.
func (cr *comparer) isCurrent(s spec.Service) bool {
	if slices.ContainsFunc(cr.containers.remaining.Of(s.Name), func(c *state.Container) bool { return !c.Image.Is(s.Image) }) {
		return false
	}
	if !cr.isRecorded(s) {
		return !cr.request.changes(s)
	}
	return cr.record.Runs[s.Name].Fingerprint == cr.fingerprint(s)
}

// needsComparison reports whether a service that is expected to stay gets an update all the same. That delivers
// its files, and Compose replaces its containers only if their config differs.
func (cr *comparer) needsComparison(s spec.Service) bool {
	restartsWithOthers := slices.ContainsFunc(s.Dependencies, func(d spec.Dependency) bool { return d.Restart })
	refersToOthers := len(s.Hosts) > 0 || s.HasLinks || restartsWithOthers
	takesBackFiles := cr.request.goesBack() && len(s.Files) > 0
	hasOnlyResources := s.Replicas == 0 // a job, whose network a prune may have removed
	lacksHooks := cr.request.Purpose == spec.Boot && s.HasPostStart()
	return cr.request.changes(s) || !cr.isRecorded(s) || refersToOthers || takesBackFiles || hasOnlyResources || lacksHooks
}
