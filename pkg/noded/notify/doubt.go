package notify

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file says when a problem that has left the list is not resolved: nobody could look at its subject, or that has
// become worse, and so has another finding now.

// isInDoubt reports whether a problem may still be there although the view lacks it.
func (v view) isInDoubt(last told) bool {
	hasLostAWitness := last.Scope.Kind == finding.Unreachable && v.lacksReplica // only replicas try to connect
	if v.down[last.Node] || v.deploying[last.Scope.Application] || hasLostAWitness {
		return true
	}
	return slices.ContainsFunc(v.all, func(f finding.Finding) bool { return last.isHiddenBy(f) || last.continuesAs(f) })
}

// isPending reports whether the view says of a problem's own subject that nobody has seen it work.
func (v view) isPending(subject string) bool {
	return slices.ContainsFunc(v.all, func(f finding.Finding) bool { return f.Severity == finding.Pending && f.ID() == subject })
}

// isHiddenBy reports whether a finding says that the problem's node does not look at it.
func (t told) isHiddenBy(f finding.Finding) bool {
	return f.Node == t.Node && (f.Conceals(t.Scope) || f.Topic() == t.Scope.Kind.Traits().HiddenBy)
}

// continuesAs reports whether a finding says that the problem's subject does not work, or is not known to.
func (t told) continuesAs(f finding.Finding) bool {
	switch t.Scope.Kind {
	case finding.Workload, finding.Check: // a port closes, then its container exits, and then that is removed
		isAboutContainers := slices.Contains([]finding.Kind{finding.Workload, finding.Check, finding.Data, finding.Unknown}, f.Kind)
		return isAboutContainers && f.Node == t.Node && t.sharesServiceWith(f)
	case finding.Rollout: // the next revision is done, but serves no page
		return f.Kind == finding.Site && f.Application == t.Scope.Application
	case finding.Job, finding.Backup: // the schedule has moved to another node
		return f.Kind == t.Scope.Kind && t.sharesServiceWith(f)
	}
	return false
}

// sharesServiceWith takes a finding without a service to be about all of its application.
func (t told) sharesServiceWith(f finding.Finding) bool {
	if t.Scope.Application == "" {
		return t.Container != "" && t.Container == f.Container
	}
	return f.Application == t.Scope.Application && (t.Service == "" || f.Service == "" || t.Service == f.Service)
}
