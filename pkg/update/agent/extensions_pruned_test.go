package agent

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func TestNewNodeUpdatesFirstIfItsExtensionsArePruned(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	window := "REBOOT_STRATEGY=window REBOOT_WINDOW=" + time.Now().UTC().Add(6*time.Hour).Format("15:04") + " 1h"
	n := w.node("a", window)
	n.await("^waiting: outside the reboot window")

	// The unit has a root of its own here, because the slots of these tests have no catalog.
	x := &extensionNode{t: t, mirrors: []string{w.repo.Dir}}
	x.Extensions = Extensions{Root: t.TempDir(), Systemctl: x.systemctl}
	x.write(x.path(extension.CatalogFile), fmt.Sprintf(`{"extensions": [{"name": "zfs", "size": 4, "sha256": "%x"}]}`, sha256.Sum256([]byte("zfs1"))))
	x.write(x.path(extension.ConfigDir, "zfs.conf"), "zfs")
	x.write(x.path("usr/lib/os-release"), "VERSION_ID=1\n")
	x.write(x.path(firstBootFlag), "")
	require.NoError(t, os.Symlink(n.dir+"/etc/corebox/update-root.json", x.path("etc/corebox/update-root.json")))
	waitsWith := func(setting string) bool {
		x.write(x.path("etc/corebox/update.conf"), "REPOSITORY="+w.url+"\n"+setting)
		require.NoError(t, os.RemoveAll(x.path(triedMark)))
		require.ErrorIs(t, x.Sync(t.Context()), fs.ErrNotExist)
		return x.exists(updateFirstMark)
	}
	require.False(t, waitsWith(""), "its release is not pruned")
	w.sign(func() error { _, err := w.repo.Prune(release.PruneOptions{Keep: 1}); return err })
	require.False(t, waitsWith("REBOOT_STRATEGY=off"))
	require.False(t, waitsWith("PIN=1"))
	require.NoError(t, os.Remove(x.path(firstBootFlag)))
	require.False(t, waitsWith(""), "a node in service keeps its window")
	x.write(x.path(firstBootFlag), "")
	require.True(t, waitsWith(""))

	dropIn, err := os.ReadFile("../../../rootfs/usr/lib/systemd/system/runcmd.service.d/extensions.conf")
	require.NoError(t, err)
	require.Contains(t, string(dropIn), "ConditionPathExists=!/"+updateFirstMark)
	x.write(n.dir+"/"+updateFirstMark, "")
	n.updatesTo("2")

	x.publish("zfs", "1")
	require.NoError(t, x.Sync(t.Context()))
	require.False(t, x.exists(updateFirstMark))
	require.Equal(t, []string{"--no-block start runcmd.service"}, x.jobs)
}
