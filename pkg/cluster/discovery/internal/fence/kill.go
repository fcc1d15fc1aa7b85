package fence

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// kill ends all processes of the units, and reports whether they are gone. The two parts run side
// by side, so that a slow systemd does not spare the containers.
func (g *guard) kill(units []string, withContainers bool) bool {
	var unitsGone bool
	asked := background(func() { unitsGone = g.killUnits(units) })
	if withContainers {
		g.KillContainers(g.log)
	}
	<-asked
	if !unitsGone {
		return false
	}
	return !withContainers || !g.KillContainers(g.log) // a unit may have started one until just now
}

func (s System) killUnits(units []string) (gone bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	// Errors are about units that are missing or have no process. The states below decide.
	_, _ = s.onUnits(ctx, "stop --no-block", units) // first, or Restart= would bring them back
	_, _ = s.onUnits(ctx, "kill --signal=KILL", units)
	states, err := s.Show(ctx, units)
	if err != nil {
		return false
	}
	for _, u := range states {
		if !u.Stopped() {
			return false
		}
	}
	_, _ = s.onUnits(ctx, "reset-failed", units) // a standby has no failed workload
	return true
}

// KillContainers kills those with the label of the lock. It works without boxd, which may hang.
// It reports whether any was still running.
func (f Files) KillContainers(log *logrus.Entry) (found bool) {
	dir := filepath.Join(f.Root, engineDir(f.Root), "runtime")
	containers := f.Runtime(dir)
	entries, _ := os.ReadDir(dir) // missing if boxd has never run
	for _, entry := range entries {
		c, err := containers.State(entry.Name())
		if err != nil || c.PID == 0 || c.Annotations[lockfile.Label] != f.Name {
			continue // an error says that it is being created or deleted
		}
		found = true
		if err := containers.Kill(c.ID, syscall.SIGKILL, false); err != nil {
			log.WithError(err).Warn("cannot kill a container")
		}
	}
	return found
}

// engineDir returns boxd's exec-root.
func engineDir(root string) string {
	config := daemonconfig.New()
	text, err := os.ReadFile(filepath.Join(root, daemonconfig.DefaultFile))
	if err == nil {
		_ = config.Parse(daemonconfig.DefaultFile, text) // boxd reports a mistake
	}
	return config.Engine.Run
}
