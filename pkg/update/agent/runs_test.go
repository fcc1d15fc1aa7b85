package agent

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/app/project"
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
