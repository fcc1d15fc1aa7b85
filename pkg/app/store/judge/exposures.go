package judge

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// WithExposuresOfGroups turns what the nodes report of exposures into findings of their applications, each only once.
// An open port becomes a problem. It is none of a node, so it holds up no rollout, reboot or upgrade.
func WithExposuresOfGroups(all []finding.Finding) (merged []finding.Finding) {
	var exposures []finding.Finding
	for _, f := range all {
		if !f.Kind.Traits().IsExposure {
			merged = append(merged, f)
			continue
		}
		f.Node = ""
		if f.Kind == finding.OpenPort {
			f.Severity = finding.Problem
		}
		at := slices.IndexFunc(exposures, func(other finding.Finding) bool { return other.ID() == f.ID() })
		switch {
		case at < 0:
			exposures = append(exposures, f)
		case len(f.Cause) > len(exposures[at].Cause): // that node has more of the application's services
			exposures[at] = f
		}
	}
	return append(merged, exposures...)
}

// judgeExposures comes AFTER the state is known: an application that is exposed still works.
func (a *Application) judgeExposures(f Facts) {
	var reported []finding.Finding
	for _, m := range f.Members {
		reported = append(reported, Node(m.Node, f.Nodes[m.Node])...)
	}
	reported = slices.DeleteFunc(reported, func(r finding.Finding) bool { return !r.Kind.Traits().IsExposure || r.Application != a.Name })
	a.Findings = append(a.Findings, WithExposuresOfGroups(reported)...)
}
