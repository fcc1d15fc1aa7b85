package workload

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// lateOutcomes returns a warning for each wanted group whose failed upgrade has not gone back completely, if no deploy could say so.
func lateOutcomes(locals []projectdir.Local, wants []condition.Want, now time.Time) (all []finding.Finding) {
	for _, l := range locals {
		sentence := entrance.LateOutcome(l, now)
		if sentence != "" && slices.ContainsFunc(wants, func(w condition.Want) bool { return w.Group == l.Group }) {
			subject := finding.Subject{Application: l.Group, Name: l.Group}
			all = append(all, finding.Finding{Kind: "failed upgrade", Subject: subject, Severity: finding.Warning, Cause: sentence})
		}
	}
	return all
}
