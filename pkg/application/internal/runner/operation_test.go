package runner

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/testing/fsynctest"
)

func TestASwapSurvivesAPowerCut(t *testing.T) {
	for renamesDone := range 3 {
		dir := t.TempDir()
		s := swap{dir + "/staged", dir + "/data", dir + "/aside"}
		require.NoError(t, os.MkdirAll(s.Staged+"/new", 0o700))
		require.NoError(t, os.MkdirAll(s.Path+"/old", 0o700))
		for _, names := range [][2]string{{s.Path, s.Aside}, {s.Staged, s.Path}}[:renamesDone] {
			require.NoError(t, os.Rename(names[0], names[1]))
		}
		require.NoError(t, s.make())
		require.DirExists(t, s.Path+"/new")
		require.DirExists(t, s.Aside+"/old")
	}
}

func TestASwapWhoseDirectoryIsGoneIsNotDone(t *testing.T) {
	dir := t.TempDir() + "/gone"
	require.ErrorIs(t, swap{dir + "/staged", dir + "/data", dir + "/aside"}.make(), os.ErrNotExist)
}

func TestDataMustFit(t *testing.T) {
	require.NoError(t, requireSpace(map[string]int64{t.TempDir(): 1}))
	require.ErrorContains(t, requireSpace(map[string]int64{t.TempDir(): 1, t.TempDir(): 1 << 60}), "not enough free space")
}

func TestTargetsHaveDistinctNames(t *testing.T) {
	require.Equal(t, "var-lib-a%2Db%2A", stagedName("/var/lib/a-b*"))
}

func TestASwapIsSyncedEvenIfItWasMadeBefore(t *testing.T) {
	for _, before := range []string{"staged/rows=new data/rows=old", "data/rows=new aside/rows=old"} {
		fsynctest.Check(t, func(dir string) func() error {
			fsynctest.Write(t, dir, before)
			return swap{dir + "/staged", dir + "/data", dir + "/aside"}.make
		}, fsynctest.Step{Call: "fsync .", Files: "aside/rows=old data/rows=new"})
	}
}
