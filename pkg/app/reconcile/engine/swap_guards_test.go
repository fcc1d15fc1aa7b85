package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestASwapInsideAMountPointKeepsWhatItReplaces(t *testing.T) {
	s := swapInside(t, "a=old b=old lost+found/staged/a=new")
	require.NoError(t, makeAside(s))
	require.NoError(t, new(Engine).Swap(s))
	require.Equal(t, "a=new lost+found/aside/a=old lost+found/aside/b=old", fsynctest.Files(t, s.Path))
}

func TestAFileThatCannotBeKeptIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "aside=earlier file=old staged=new")
	require.Error(t, new(Engine).Swap(state.Swap{Path: dir + "/file", Staged: dir + "/staged", Aside: dir + "/aside"}))
	require.Equal(t, "aside=earlier file=old staged=new", fsynctest.Files(t, dir))
}
