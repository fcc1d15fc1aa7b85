//go:build !client

package aging

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

func TestFilling(t *testing.T) {
	disk := func(size, free uint64) unix.Statfs_t {
		return unix.Statfs_t{Bsize: 1 << 20, Blocks: size, Bfree: free, Bavail: free}
	}
	require.Empty(t, filling("/var", disk(10_000, 1501), false).Cause)
	require.Contains(t, filling("/var", disk(10_000, 1501), true).Cause, "95% full")
	require.Contains(t, filling("/var", disk(10_000, 1499), false).Cause, "85% full")
	require.Contains(t, filling("/var", disk(10_000, 499), false).Cause, "it is over 95% full")
	require.Empty(t, filling("/var", disk(4_000_000, 200_000), false).Cause)
	require.Contains(t, filling("/var", unix.Statfs_t{Files: 100, Ffree: 14}, false).Cause, "inodes")
}

func TestEachWritableDiskCountsOnce(t *testing.T) {
	all := []mountinfo.Mount{
		{Device: 1, Path: "/var", Type: "ext4", Options: "rw"},
		{Device: 2, Path: "/var/mnt/data", Type: "xfs", Options: "rw"},
		{Device: 2, Path: "/var/lib/docker", Type: "xfs", Options: "rw"},
		{Device: 3, Path: "/var/mnt/archive", Type: "ext4", Options: "ro"},
		{Device: 4, Path: "/var/mnt/remote", Type: "nfs4", Options: "rw"},
		{Device: 5, Path: "/", Type: "erofs", Options: "ro"},
	}
	require.Equal(t, all[:2], dataMounts("/", all))
}

func TestACertificateThatMissedItsRenewal(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	require.Empty(t, expiring(now.Add(14*day), 30*day, now))
	require.Contains(t, expiring(now.Add(7*day), 30*day, now), "not renewed")
}
