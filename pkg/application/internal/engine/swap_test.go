package engine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/testing/fsynctest"
)

func TestASwapInsideAMountPointIsFinishedAfterACrash(t *testing.T) {
	for _, left := range []string{
		"a=old b=old L/staged/a=new L/staged/c=new",
		"b=old L/aside.partial/a=old L/staged/a=new L/staged/c=new",
		"a=new L/aside/a=old L/aside/b=old L/staged/c=new",
		"a=new c=new L/aside/a=old L/aside/b=old",
	} {
		dir := observe.RealPath(t.TempDir())
		fsynctest.Write(t, dir, strings.ReplaceAll(left, "L", "lost+found"))
		require.NoError(t, new(Engine).Swap(state.Swap{Path: dir, Staged: dir + "/lost+found/staged", Aside: dir + "/lost+found/aside"}))
		require.Equal(t, "a=new c=new lost+found/aside/a=old lost+found/aside/b=old", fsynctest.Files(t, dir), left)
	}
}

func TestAnEmptyDirectoryIsKeptOnlyForAnUndo(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		dir := t.TempDir()
		require.NoError(t, new(Engine).Swap(state.Swap{Path: dir, Staged: t.TempDir(), Aside: dir + ".aside", KeepsEmpty: keeps}))
		require.Equal(t, keeps, observe.Exists(dir+".aside"))
	}
}
