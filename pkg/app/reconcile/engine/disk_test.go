package engine

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestASwapSurvivesAPowerCut(t *testing.T) {
	for renamesDone := range 3 {
		dir := t.TempDir()
		s := swapIn(dir)
		require.NoError(t, os.MkdirAll(s.Staged+"/new", 0o700))
		require.NoError(t, os.MkdirAll(s.Path+"/old", 0o700))
		for _, names := range [][2]string{{s.Path, s.Aside}, {s.Staged, s.Path}}[:renamesDone] {
			require.NoError(t, os.Rename(names[0], names[1]))
		}
		require.NoError(t, new(Engine).Swap(s))
		require.DirExists(t, s.Path+"/new")
		require.DirExists(t, s.Aside+"/old")
	}
}

func TestASwapWhoseDirectoryIsGoneIsNotDone(t *testing.T) {
	dir := t.TempDir() + "/gone"
	require.ErrorIs(t, new(Engine).Swap(swapIn(dir)), os.ErrNotExist)
}

func TestASwapIsSyncedEvenIfItWasMadeBefore(t *testing.T) {
	for _, before := range []string{"staged/rows=new data/rows=old", "data/rows=new aside/rows=old"} {
		fsynctest.Check(t, func(dir string) func() error {
			fsynctest.Write(t, dir, before)
			return func() error { return new(Engine).Swap(swapIn(dir)) }
		}, fsynctest.Step{Call: "fsync .", Files: "aside/rows=old data/rows=new"})
	}
}

func swapIn(dir string) state.Swap {
	return state.Swap{Staged: dir + "/staged", Path: dir + "/data", Aside: dir + "/aside"}
}
