package nodeapi

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A Restart restarts a unit, a container or GROUP/SERVICE. It needs no quorum.
type Restart struct {
	RestartOrder
	Timeout time.Duration // on each node
	DryRun  bool
	// Say gets the progress, and Warn each node that cannot be asked.
	Say, Warn func(line string)
}

// Run restarts on one node after the other, and stops at the first that fails.
func (r Restart) Run(ctx context.Context, t Transport, nodes []registry.Node) error {
	if err := checkTimeout(r.Timeout); err != nil {
		return err
	}
	route, done := RestartName, "restarted"
	if r.DryRun {
		route, done = PlanRestart, "found"
	}
	restarted, unasked, hasStandby := 0, 0, false
	for _, n := range nodes {
		var last Step
		err := route.Each(ctx, t, n, r.Timeout, r.RestartOrder, func(step Step) {
			last = step
			if step.State != "absent" {
				r.Say(strings.TrimSpace(n.Name + ": " + step.State + " " + strings.Join(step.Names, " ")))
			}
		})
		switch {
		case err != nil && last.State == "restarting":
			return fmt.Errorf("%s: %w; no further node was restarted", n.Name, err)
		case err != nil:
			unasked++
			r.Warn(n.Name + ": " + err.Error())
		case last.State == "restarting", last.State == "would restart":
			restarted++
		case last.State == "standby":
			hasStandby = true
		}
	}
	switch {
	case unasked > 0:
		return fmt.Errorf("%s was %s on %d nodes, and %d could not be asked", r.Name, done, restarted, unasked)
	case restarted == 0 && hasStandby:
		return fmt.Errorf("none of the nodes runs %q, which has only standbys there; if its lock is moving, the next holder starts it anew; see 'nodectl locks'", r.Name)
	case restarted == 0:
		return fmt.Errorf("none of the nodes runs a unit, container or service named %q; see 'nodectl ps --all'", r.Name)
	}
	r.Say(fmt.Sprintf("%s: %s on %d nodes", r.Name, done, restarted))
	return nil
}
