package engine_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/internal/datadisks"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestNoContainerStartsWithoutItsDisk(t *testing.T) {
	need.Programs(t, "mkfs.ext4", "mount")
	config := enginetest.Config(t)
	root, image, point := t.TempDir(), t.TempDir()+"/disk", t.TempDir()
	t.Setenv("COREBOX_ROOT", root)
	require.NoError(t, os.MkdirAll(filepath.Dir(root+datadisks.File), 0o755))
	require.NoError(t, exec.Command("mkfs.ext4", "-q", image, "4M").Run())
	attach := func() { require.NoError(t, exec.Command("mount", "-o", "loop", image, point).Run()) }
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) }) // it may not be mounted
	d := newDaemon(t, config)
	with := func(source string) container.CreateRequest {
		return container.CreateRequest{Config: shell("exec sleep 600"), HostConfig: &container.HostConfig{NetworkMode: "none", Binds: []string{source + ":/data"}}}
	}

	attach()
	always := with(point + "/db")
	always.HostConfig.RestartPolicy.Name = container.RestartPolicyAlways
	c := start(t, d.Engine, "db", always)
	require.NoError(t, os.WriteFile(point+"/db/rows", nil, 0o600))
	require.NoError(t, d.Stop(c, engine.Halt{Wait: new(time.Duration)}))
	d.stop()
	require.NoError(t, unix.Unmount(point, 0))
	d.start()

	eventually(t, "a refusal", func() bool { return strings.Contains(d.named("db").Record().Error, point+" is not mounted") })
	_, err := d.Volumes.Create("bound", map[string]string{"type": "none", "o": "bind", "device": point}, nil)
	require.NoError(t, err)
	for _, source := range []string{point + "/db", "bound"} { // as a unit would
		fresh, err := d.Create("", with(source))
		require.NoError(t, err)
		require.ErrorContains(t, d.Start(fresh), "is not mounted", source)
	}
	require.NoDirExists(t, point+"/db")
	start(t, d.Engine, "elsewhere", with(t.TempDir()))

	attach()
	eventually(t, "the restart", func() bool { return d.named("db").Record().Status == container.StateRunning })
	require.FileExists(t, fmt.Sprintf("/proc/%d/root/data/rows", d.named("db").Record().PID))

	d.removeAll()
	require.NoError(t, unix.Unmount(point, 0))
	require.NoError(t, os.WriteFile(root+datadisks.File, nil, 0o644))
	start(t, d.Engine, "given-up", with(point+"/db"))
}
