package engine

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func swapInside(t *testing.T, files string) state.Swap {
	dir := observe.RealPath(t.TempDir())
	fsynctest.Write(t, dir, files)
	return state.Swap{Path: dir, Staged: dir + "/lost+found/staged", Aside: dir + "/lost+found/aside"}
}

func TestASwapInsideAMountPointIsFinishedAfterACrash(t *testing.T) {
	renames := [][2]string{{"a", "lost+found/aside/a"}, {"b\xff", "lost+found/aside/b\xff"}, {"lost+found/staged/a", "a"}, {"lost+found/staged/c", "c"}}
	for done := range len(renames) + 1 {
		s := swapInside(t, "a=old b\xff=old lost+found/staged/a=new lost+found/staged/c=new")
		require.NoError(t, os.Chmod(s.Staged, 0o751))
		swaps, err := asRenames([]state.Swap{s})
		require.NoError(t, err)
		for _, names := range renames[:done] {
			require.NoError(t, os.Rename(s.Path+"/"+names[0], s.Path+"/"+names[1]))
		}
		var stored []state.Swap
		require.NoError(t, json.Unmarshal(spec.Encode(swaps), &stored))
		for _, one := range slices.Repeat(stored, 2) {
			require.NoError(t, new(Engine).Swap(one))
		}
		require.NoError(t, os.Rename(s.Aside+"/b\xff", s.Aside+"/b"))
		require.Equal(t, "a=new c=new lost+found/aside/a=old lost+found/aside/b=old", fsynctest.Files(t, s.Path), done)
		info, err := os.Stat(s.Path)
		require.NoError(t, err)
		require.EqualValues(t, 0o751, info.Mode().Perm())
	}
}

func TestASwapDoesNotBeginWithWhatAServiceHasReplaced(t *testing.T) {
	for _, name := range []string{"/lost+found", "/lost+found/staged", "/lost+found/aside"} {
		s, outside := swapInside(t, "a=old lost+found/staged/a=new"), t.TempDir()
		fsynctest.Write(t, outside, "staged/a=foreign")
		require.NoError(t, os.RemoveAll(s.Path+name))
		require.NoError(t, os.Symlink(outside, s.Path+name))
		_, err := asRenames([]state.Swap{s})
		require.ErrorContains(t, err, "symbolic link", name)
	}
	_, err := asRenames([]state.Swap{swapInside(t, "a=old lost+found/other")})
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestAnEmptyDirectoryIsKeptOnlyForAnUndo(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		dir := t.TempDir()
		require.NoError(t, new(Engine).Swap(state.Swap{Path: dir, Staged: t.TempDir(), Aside: dir + ".aside", KeepsEmpty: keeps}))
		require.Equal(t, keeps, observe.Exists(dir+".aside"))
	}
}
