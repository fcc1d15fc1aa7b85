package nodectl

import (
	"context"
	"errors"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/rollout"
)

// drifted is what a status calls a node that has the revision in effect, and differs from it.
const drifted rollout.Standing = "drifted"

// readDrift warns of what it cannot find out.
func (g groupVerbs) readDrift(ctx context.Context, client *apps.Client, groups ...string) apps.DriftReport {
	report, err := client.Drift(ctx, groups...)
	if err != nil {
		g.Warnf("cannot ask the nodes for drift: %v", err)
	}
	for _, line := range report.Unknown {
		g.Warnf("%s", line)
	}
	return report
}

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

// sayDrift returns those among some groups that have any.
func (g groupVerbs) sayDrift(report apps.DriftReport, groups ...string) (drifting []string) {
	for _, group := range groups {
		lines := report.Lines(group)
		for _, line := range lines {
			g.Sayf("%s: drift on %s", group, line)
		}
		if len(lines) > 0 {
			drifting = append(drifting, group)
		}
	}
	return drifting
}

// repairDrift shows the drift from some groups, and then repairs it.
func (g groupVerbs) repairDrift(ctx context.Context, client *apps.Client, groups []string) (failures error) {
	report := g.readDrift(ctx, client, groups...)
	for _, group := range g.sayDrift(report, groups...) {
		if !report.IsRepairable(group) {
			g.Sayf("%s: not repaired, because those nodes are held back", group)
			continue
		}
		g.Sayf("%s: repairing; each node keeps a copy of what that overwrites in /var/lib/corebox/replaced", group)
		if err := client.RepairDrift(ctx, group, report); err != nil {
			failures = errors.Join(failures, groupError(group, err))
		} else {
			g.Sayf("%s: repaired", group)
		}
	}
	return failures
}
