package filechange

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyASettledFileWithTheSameVersionIsUnchanged(t *testing.T) {
	const synced, untrusted, unseen = 1, 2, 3
	barrier := Barrier{before: time.Unix(0, 100), devices: map[uint64]bool{synced: true, untrusted: false}}
	old := Version{ID: ID{Device: synced, Inode: 7}, Changed: 99}
	require.True(t, IsUnchanged(barrier.Stamp(old), old))

	for name, change := range map[string]func(*Version){
		"device": func(v *Version) { v.Device++ },
		"inode":  func(v *Version) { v.Inode++ },
		"mode":   func(v *Version) { v.Mode++ },
		"size":   func(v *Version) { v.Size++ },
		"mtime":  func(v *Version) { v.Modified.Nsec++ },
		"ctime":  func(v *Version) { v.Changed++ },
	} {
		now := old
		change(&now)
		require.False(t, IsUnchanged(barrier.Stamp(old), now), "another %s", name)
	}

	for name, same := range map[string]Version{
		"as new as the barrier":      {ID: old.ID, Changed: 100},
		"an untrusted file system":   {ID: ID{Device: untrusted}},
		"a file system without sync": {ID: ID{Device: unseen}},
	} {
		require.False(t, IsUnchanged(barrier.Stamp(same), same), name)
	}
	require.False(t, IsUnchanged(Barrier{}.Stamp(old), old))
	require.False(t, IsUnchanged(Stamp{}, Version{}))
}
