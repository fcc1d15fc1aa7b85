package workload

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

func TestOnlyALockMakesASkippedUnitAStandby(t *testing.T) {
	dir := t.TempDir()
	const systemctl = "#!/bin/sh\nprintf 'Id=a.service\\nLoadState=loaded\\nConditionResult=no\\nConditionTimestampMonotonic=5\\nDropInPaths=%s\\n' \"$DROP_INS\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte(systemctl), 0o700))
	t.Setenv("PATH", dir)
	for dropIns, want := range map[string]bool{"": false, "/run/systemd/generator/a.service.d/" + lockfile.DropIn: true} {
		t.Setenv("DROP_INS", dropIns)
		set, standby, err := Node{Root: local.Root(dir)}.Find(t.Context(), "a.service")
		require.NoError(t, err)
		require.Equal(t, want, standby)
		require.Equal(t, want, len(set.Units) == 0)
	}
}
