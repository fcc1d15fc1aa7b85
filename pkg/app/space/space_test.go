package space

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestIsShort(t *testing.T) {
	disk := func(size, free uint64) unix.Statfs_t { // in GiB
		return unix.Statfs_t{Bsize: 1 << 20, Blocks: size << 10, Bfree: free << 10, Bavail: free << 10}
	}
	require.False(t, isShort(disk(40, 8)))
	require.True(t, isShort(disk(40, 7)))
	require.False(t, isShort(disk(4000, 100)))
	require.True(t, isShort(disk(4000, 99)))
	require.False(t, IsShort(t.TempDir()), "the node has no engine")
}

func TestImagesAlsoGiveWayForInodes(t *testing.T) {
	require.True(t, isShort(unix.Statfs_t{Files: 100, Ffree: 19}))
	require.False(t, isShort(unix.Statfs_t{Files: 100, Ffree: 20}))
}
