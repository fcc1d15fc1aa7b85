package provision

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestGrowXFS leaves ext4, partitions, arrays and encrypted volumes to TestGrow, which has a VM.
func TestGrowXFS(t *testing.T) {
	w := starter(t)(t).(*world)
	w.write(stateDir+"/machine-id", "id")
	file := w.sparse("data", 320<<20)
	w.host("mkfs.xfs", "-q", file)
	w.attach(&w.data, file)
	device := "/dev/" + w.data
	require.ErrorContains(t, w.nodectl("grow", device), "neither a mount point nor a mounted device")
	require.ErrorContains(t, w.nodectl("grow", "/var"), "it is on STATE")
	require.ErrorContains(t, w.nodectl("grow", "/proc"), "only ext4 and xfs")
	w.mkdir("/var/srv/data")
	w.mount(w.root+device, "/var/srv/data", "xfs", 0)
	w.write("/var/srv/data/file", "data")
	require.NoError(t, w.nodectl("grow", device))
	require.Contains(t, w.printed(), "enlarge its disk first")

	require.NoError(t, os.Truncate(file, 800<<20))
	require.NoError(t, unix.IoctlSetInt(int(w.loops[w.data].Fd()), unix.LOOP_SET_CAPACITY, 0))
	require.NoError(t, w.nodectl("grow", "/srv/data/"))
	var stat unix.Statfs_t
	require.NoError(t, unix.Statfs(w.root+"/var/srv/data", &stat))
	require.Greater(t, int64(stat.Blocks)*stat.Bsize, int64(700<<20))
	require.Equal(t, "data", w.read("/var/srv/data/file"))
}
