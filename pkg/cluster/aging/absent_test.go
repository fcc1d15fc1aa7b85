//go:build !client

package aging

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestADiskThatIsAwayIsNotKnownToHaveFreeSpace(t *testing.T) {
	for file, text := range map[string]string{
		"/etc/fstab": "/dev/vdc none swap\n/dev/vdb /srv/data ext4 nofail\n",
		"/etc/systemd/system/local-fs.target.wants/var-srv-data.mount": "[Mount]\nWhere=/var/srv/data\n",
	} {
		root := local.Root(t.TempDir())
		disk := root.Path("/var/srv/data")
		require.NoError(t, os.MkdirAll(disk, 0o700))
		require.NoError(t, os.Symlink("var/srv", root.Path("/srv")))
		require.Empty(t, Warnings(root, time.Now()), "it is not configured")

		require.NoError(t, os.MkdirAll(filepath.Dir(root.Path(file)), 0o700))
		require.NoError(t, os.WriteFile(root.Path(file), []byte(text), 0o600))
		found := Warnings(root, time.Now())
		require.Len(t, found, 1, file)
		require.Equal(t, finding.Pending, found[0].Severity)
		require.Equal(t, filling(disk, unix.Statfs_t{Files: 1}, false).ID(), found[0].ID())
		require.Len(t, absentDisks(root, []mountinfo.Mount{{Path: disk, Options: "ro"}}), 1)
		require.Empty(t, absentDisks(root, []mountinfo.Mount{{Path: disk, Options: "rw"}}))
	}
}
