package save

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backups"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/locate"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/repository"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestALargerMountHidesNoEmptiedOne(t *testing.T) {
	with := func(bytes map[string]int) *backup {
		b := &backup{repo: &repository.Repository{Settings: &project.Backup{IsInherited: true}}}
		for target, count := range bytes {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), make([]byte, count), 0o600))
			b.add(locate.Location{Mount: transfer.Mount{Target: target}}, dir)
		}
		return b
	}
	earlier := transfer.Snapshot{Tags: with(map[string]int{"/var/data": 84 << 10, "/log": 196 << 10}).tags("by=schedule", backups.ID{})}
	require.Contains(t, with(map[string]int{"/var/data": 47, "/log": 196 << 10}).sizes().ShrinkageFrom(earlier), " in /var/data")
	require.Empty(t, with(map[string]int{"/var/data": 84 << 10, "/log": 80 << 10}).sizes().ShrinkageFrom(earlier), "a log was rotated")
	require.Empty(t, with(map[string]int{"/var/data": 84 << 10, "/log": 196 << 10, "/new": 1}).sizes().ShrinkageFrom(earlier))
}
