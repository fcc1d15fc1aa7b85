package data

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestCleanUpCancelsOnlyAStagedRestore(t *testing.T) {
	for before, after := range map[state.Phase]state.Phase{state.Staged: state.Cancelled, state.Installed: state.Installed} {
		r := newRecorder(t)
		record, err := state.Load(r.l)
		require.NoError(t, err)
		record.Restores = map[string]state.Restore{"db": {Phase: before}}
		require.NoError(t, record.Save(r.l))
		require.NoError(t, r.operation(state.Journal{}).cleanUp(t.Context()))
		record, err = state.Load(r.l)
		require.NoError(t, err)
		require.Equal(t, after, record.Restores["db"].Phase)
		require.Equal(t, before == state.Staged, observe.Exists(r.l.Path(project.TurnLock)), "it waits for a turn only if it has work")
	}
}

func TestCleanUpEndsTheHoldOfARestore(t *testing.T) {
	r := newRecorder(t)
	require.NoError(t, r.l.SetHold(project.Hold{Services: []string{"db"}}))
	require.NoError(t, r.operation(state.Journal{}).cleanUp(t.Context()))
	require.False(t, r.l.Hold().Has("db"))
}

func TestWhichMountPointsArrivingDataMayReplace(t *testing.T) {
	need.Root(t)
	dir := observe.RealPath(t.TempDir())
	fsynctest.Write(t, dir, "outer/disk/covered source file")
	for target, source := range map[string]string{dir + "/outer/disk": t.TempDir(), dir + "/file": dir + "/source"} {
		require.NoError(t, unix.Mount(source, target, "", unix.MS_BIND, ""))
		t.Cleanup(func() { require.NoError(t, unix.Unmount(target, 0)) })
	}
	require.NoError(t, os.Mkdir(dir+"/outer/disk/"+treecopy.LostAndFound, 0o700))
	check := func(name string) error {
		return checkReplaceable(&state.Facts{}, location{place: spec.Place{Path: dir + name}})
	}
	require.NoError(t, check("/outer/disk"))
	require.ErrorContains(t, check("/outer"), "is a mount point")
	require.ErrorContains(t, check("/file"), "is a mount point")
}
