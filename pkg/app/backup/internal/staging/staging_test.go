package staging_test

import (
	"os"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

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
		return staging.CheckReplaceable(&state.Facts{}, locate.Location{Place: spec.MountedPlace{Path: dir + name}})
	}
	require.NoError(t, check("/outer/disk"))
	require.ErrorContains(t, check("/outer"), "is a mount point")
	require.ErrorContains(t, check("/file"), "is a mount point")
}

func TestALoadedDatabaseWinsOverAnotherServicesCopyOfItsFiles(t *testing.T) {
	for _, isFirst := range []bool{true, false} {
		dir := t.TempDir()
		fsynctest.Write(t, dir, "all/db/table=torn all/upload=photo loaded/table=whole")
		outer := staging.Arrival{Location: locate.Location{Place: spec.MountedPlace{Path: "/srv"}}, Staged: dir + "/all"}
		inner := staging.Arrival{Location: locate.Location{Place: spec.MountedPlace{Path: "/srv/db"}}, Staged: dir + "/loaded", Prevails: true}
		have, next := outer, inner
		if isFirst {
			have, next = inner, outer
		}
		all, err := staging.WithArrival(t.Context(), []staging.Arrival{have}, next)
		require.NoError(t, err)
		require.Equal(t, []staging.Arrival{outer}, all)
		require.Equal(t, "all/db/table=whole all/upload=photo", fsynctest.Files(t, dir))
	}
}

func TestArrivingDataReplacesNoneThatIsInUse(t *testing.T) {
	r := backuptest.NewRecorder(t)
	r.Runs("stranger", "", r.Swap().Path)
	o := r.Operation(state.OperationJournal{})
	require.ErrorContains(t, staging.Install(t.Context(), o, r.Arrivals(), 7), "stranger also uses "+r.Swap().Path)
	r.HasOldData()

	r.Containers[0].State = container.StateExited
	gone := r.Arrivals()[0]
	gone.Staged += "-gone"
	require.ErrorContains(t, staging.Install(t.Context(), o, append(r.Arrivals(), gone), 7), "has disappeared")
	r.HasOldData()

	r.Runs("reader-1", "reader", r.Swap().Path)
	r.Runs("web-1", "web", t.TempDir())
	require.NoError(t, staging.Install(t.Context(), o, r.Arrivals(), 7))
	require.Equal(t, []string{"remove reader-1: old data, held [db reader]", "kept the data that was there as %s"}, r.Calls)
	require.Regexp(t, `^data/rows=new data\.\d+\.replaced/rows=old staging/unused$`, fsynctest.Files(t, r.Dir))
	require.Zero(t, r.Local.Hold())
	v, err := state.Load(r.Local)
	require.NoError(t, err)
	require.Equal(t, 7, v.Data["db"].ArrivedFor)
	require.Contains(t, v.Data, "reader", "its container has gone, so only its record says where its data is")
}

func TestAnInstallationThatFailsInTheMiddleIsFinished(t *testing.T) {
	r := backuptest.NewRecorder(t)
	second := r.Arrivals()[0]
	second.Staged, second.Place.Path = r.Dir+"/staging/unused", r.Dir+"/later/data"
	o := r.Operation(state.OperationJournal{})
	require.ErrorContains(t, staging.Install(t.Context(), o, append(r.Arrivals(), second), 7), "cannot replace")
	require.True(t, r.Local.Hold().Has("db"))

	require.NoError(t, os.Mkdir(r.Dir+"/later", 0o700))
	require.NoError(t, o.Node.CleanUp(t.Context(), r.Local.Group))
	require.FileExists(t, second.Place.Path)
}

func TestDataThatReplacesNoneIsNotReportedAsKept(t *testing.T) {
	r := backuptest.NewRecorder(t)
	require.NoError(t, os.RemoveAll(r.Swap().Path))
	require.NoError(t, staging.Install(t.Context(), r.Operation(state.OperationJournal{}), r.Arrivals(), 7))
	require.Empty(t, r.Calls)
}

func TestWhichPathsArrivingDataMayReplace(t *testing.T) {
	known, foreign := t.TempDir(), t.TempDir()
	fsynctest.Write(t, known, "rows")
	fsynctest.Write(t, foreign, "rows")
	facts := &state.Facts{Record: state.Record{Data: map[string]state.Data{"db": {Places: []spec.MountedPlace{{Location: known}}}}}}
	check := func(p spec.MountedPlace) error {
		p.Location = p.Path
		return staging.CheckReplaceable(facts, locate.Location{Place: p})
	}
	for _, p := range []spec.MountedPlace{{Path: known}, {Path: t.TempDir()}, {Path: foreign + "/missing"}, {Path: foreign, Volume: "v"}, {Path: foreign, Shipped: "data"}} {
		require.NoError(t, check(p), p)
	}
	require.ErrorContains(t, check(spec.MountedPlace{Path: foreign}), "the group has not used it")
	require.ErrorContains(t, check(spec.MountedPlace{Path: foreign + "/rows"}), "the group has not used it")
	require.ErrorContains(t, check(spec.MountedPlace{Path: "/", Volume: "v"}), "is a mount point")
}
