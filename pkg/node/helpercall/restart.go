package helpercall

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// restartPatience is the longest that a restart waits for something that is in its way.
const restartPatience = time.Minute

// RunRestart restarts the containers on the node that has this root directory. It waits a while for a migration, a first
// import or a copy of the data, and then fails with an error that says what is in the way.
func RunRestart(ctx context.Context, root string, r project.Restart, log io.Writer) error {
	r.Patience = restartPatience
	if deadline, isLimited := ctx.Deadline(); isLimited { // the restart itself needs time too
		r.Patience = min(r.Patience, time.Until(deadline)/2)
	}
	return Ask(ctx, root, project.RestartVerb, r, log)
}

// AwaitRestartable must come before a restart of units. It is RunRestart for the units that run a service with standbys.
func AwaitRestartable(ctx context.Context, root string, log io.Writer, units ...string) error {
	for _, l := range projectdir.Locals(root) {
		a, _ := l.Assignment() // a damaged assignment must not prevent a restart
		for _, s := range a.Services {
			unit := project.StandbyUnit(l.Group, s.Name)
			if !slices.Contains(units, unit) && !slices.Contains(units, strings.TrimSuffix(unit, ".service")) {
				continue
			}
			if err := RunRestart(ctx, root, project.Restart{Group: l.Group, Standby: s.Name}, log); err != nil {
				return err
			}
		}
	}
	return nil
}

// MigrationVerb is the helper's verb for Migration.
const MigrationVerb = "migration"

// Migration returns GROUP/SERVICE for a service that is migrating or initialising its data, or "". boxd must be running.
func Migration(ctx context.Context, root string, log io.Writer) (service string, err error) {
	err = call(HelperOnNode(ctx, root, log, MigrationVerb), &service)
	return service, err
}
