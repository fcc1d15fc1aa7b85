package nodectl

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// drifted is what a status calls a node that has the revision in effect, and differs from it.
const drifted rollout.Standing = "drifted"

// withDrift returns a status in which no node that has drifted is current.
func withDrift(s rollout.Status, report apps.DriftReport) rollout.Status {
	s.Members = slices.Clone(s.Members)
	for i, m := range s.Members {
		if report.Has(m.Node, s.Name) {
			s.Members[i].Standing = drifted
		}
	}
	return s
}
