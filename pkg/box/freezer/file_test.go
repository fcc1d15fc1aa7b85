package freezer

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The tests of package pause use the host's version of cgroups. This one covers v2 on hosts with both.
func TestCgroupV2(t *testing.T) {
	need.Root(t)
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/unified"); err == nil {
		root += "/unified"
	}
	dir, err := os.MkdirTemp(root, "freezer-test")
	require.NoError(t, err)
	defer func() { _ = os.Remove(dir) }() // the test removes it unless it fails
	fd, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, unix.Close(fd)) }()
	sleep := exec.CommandContext(t.Context(), "sleep", "60")
	sleep.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: fd}
	require.NoError(t, sleep.Start())
	files := []File{V2(dir)}
	watch, err := NewWatch(files)
	require.NoError(t, err)
	defer watch.Close()

	require.Error(t, watch.Check())
	require.NoError(t, Freeze(t.Context(), files))
	events, err := os.ReadFile(dir + "/cgroup.events")
	require.NoError(t, err)
	require.Equal(t, "populated 1\nfrozen 1\n", string(events))
	require.NoError(t, watch.Check())
	require.NoError(t, Thaw(files))
	require.Error(t, watch.Check())

	require.NoError(t, sleep.Process.Kill())
	require.Error(t, sleep.Wait())
	require.NoError(t, os.Remove(dir))
	require.NoError(t, watch.Check())
	require.NoError(t, Freeze(t.Context(), files))
	require.NoError(t, Thaw(files))
}
