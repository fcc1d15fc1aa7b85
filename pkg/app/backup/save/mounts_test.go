package save

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestALargerMountHidesNoEmptiedOne(t *testing.T) {
	with := func(bytes map[string]int) *backup {
		b := &backup{repo: &repository.Repository{Settings: &project.Backup{IsInherited: true}}}
		for target, count := range bytes {
			dir := t.TempDir()
			if count >= 0 {
				require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), make([]byte, count), 0o600))
			}
			b.add(locate.Location{Mount: transfer.Mount{Target: target}}, dir)
		}
		return b
	}
	earlier := transfer.Snapshot{Tags: with(map[string]int{"/var/data": 84 << 10, "/log": 196 << 10}).tags("by=schedule", backupset.ID{})}
	require.Contains(t, with(map[string]int{"/var/data": 47, "/log": 196 << 10}).sizes().ShrinkageFrom(earlier), " in /var/data")
	require.Empty(t, with(map[string]int{"/var/data": 84 << 10, "/log": 80 << 10}).sizes().ShrinkageFrom(earlier), "a log was rotated")
	require.Empty(t, with(map[string]int{"/var/data": 84 << 10, "/log": 196 << 10, "/new": 1}).sizes().ShrinkageFrom(earlier))

	const noFile = -1
	for before, isLoss := range map[int]bool{5000: true, 0: false, noFile: false} {
		earlier := transfer.Snapshot{Tags: with(map[string]int{"/keys": before}).tags("by=schedule", backupset.ID{})}
		require.Equal(t, isLoss, with(map[string]int{"/keys": noFile}).sizes().ShrinkageFrom(earlier) != "", before)
		require.Empty(t, with(map[string]int{"/keys": 1}).sizes().ShrinkageFrom(earlier), "small files come and go")
	}
}
