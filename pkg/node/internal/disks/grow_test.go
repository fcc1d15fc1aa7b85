package disks

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheLastPartitionCanGrow(t *testing.T) {
	class := t.TempDir()
	for name, start := range map[string]string{"sda1": "2048\n", "sda2": "10240\n"} {
		require.NoError(t, os.MkdirAll(class+"/sda/"+name, 0o755))
		require.NoError(t, os.WriteFile(class+"/sda/"+name+"/start", []byte(start), 0o644))
		require.NoError(t, os.Symlink("sda/"+name, class+"/"+name))
	}
	require.NoError(t, os.MkdirAll(class+"/md0/slaves/sda1", 0o755))
	require.NoError(t, checkIsLast(class, "sda"))
	require.NoError(t, checkIsLast(class, "sda2"))
	require.ErrorContains(t, checkIsLast(class, "sda1"), "sda2 follows sda1")
	require.ErrorContains(t, checkIsLast(class, "md0"), "sda2 follows sda1")
}
