package project

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"
)

// RestartVerb is the helper's verb for Restart.Run.
const RestartVerb = "restart"

// restartPatience is the longest that a restart waits for something that is in its way.
const restartPatience = time.Minute

// A Restart asks the node's planner to restart containers of one group.
type Restart struct {
	Group      string
	Containers []string // by name, in order
	// Standby is a service whose unit the caller restarts itself, once nothing is in the way.
	Standby string
	// SkipsIdle leaves out the containers that are gone, were stopped or have done their work.
	SkipsIdle bool
	// Patience is set by Run.
	Patience time.Duration
}

// Run restarts the containers on the node that has this root directory. It waits a while for a migration, a first
// import or a copy of the data, and then fails with an error that says what is in the way.
func (r Restart) Run(ctx context.Context, root string, log io.Writer) error {
	r.Patience = restartPatience
	if deadline, isLimited := ctx.Deadline(); isLimited { // the restart itself needs time too
		r.Patience = min(r.Patience, time.Until(deadline)/2)
	}
	return Ask(ctx, root, RestartVerb, r, log)
}

// AwaitRestartable must come before a restart of units. It is Restart.Run for the units that run a service with standbys.
func AwaitRestartable(ctx context.Context, root string, log io.Writer, units ...string) error {
	for _, l := range Locals(root) {
		a, _ := l.Assignment() // a damaged assignment must not prevent a restart
		for _, s := range a.Services {
			unit := StandbyUnit(l.Group, s.Name)
			if !slices.Contains(units, unit) && !slices.Contains(units, strings.TrimSuffix(unit, ".service")) {
				continue
			}
			if err := (Restart{Group: l.Group, Standby: s.Name}).Run(ctx, root, log); err != nil {
				return err
			}
		}
	}
	return nil
}

// StandbyUnit names the unit that runs a service while the node holds its lock.
func StandbyUnit(group, service string) string {
	return "compose-" + group + "." + service + ".service"
}
