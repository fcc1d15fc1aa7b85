package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

func TestOnlyTheRunsOfApplicationsHoldUpAReboot(t *testing.T) {
	a := &agent{Options: Options{Root: t.TempDir()}}
	populate := func(unit, value string) {
		dir := a.hostPath("sys/fs/cgroup/system.slice/" + unit)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "cgroup.events"), []byte("populated "+value+"\nfrozen 0\n"), 0o644))
	}
	populate("backup-daemon.service", "1")
	for _, tasks := range []project.Tasks{{Job: &project.Job{}}, {Backup: &project.Backup{}}} {
		unit := tasks.Unit("shop", "db") + ".service"
		populate(unit, "1")
		require.Equal(t, unit, a.runningTask())
		populate(unit, "0")
		require.Empty(t, a.runningTask())
	}
}

func TestTheWaitForRunsBeginsAnewAfterAPause(t *testing.T) {
	a := new(agent)
	look := func(second int64, phase plan.Phase, task string) time.Time {
		return a.noteBusy(plan.Facts{Now: time.Unix(second, 0), Phase: phase, Task: task})
	}
	require.Zero(t, look(1, plan.Partial, "one"))
	require.Equal(t, time.Unix(2, 0), look(2, plan.Staged, "one"))
	require.Equal(t, time.Unix(2, 0), look(3, plan.Staged, "another"))
	require.Zero(t, look(4, plan.Staged, ""))
	require.Equal(t, time.Unix(5, 0), look(5, plan.Staged, "one"))
}
