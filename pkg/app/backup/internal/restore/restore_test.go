package restore

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestARestoreStagesTheNamedSnapshot(t *testing.T) {
	for name, want := range map[string]string{"mon": "monday", "tuesday": "tuesday"} {
		r, _, dir := backuptest.NewRepository(t)
		arrivals, err := Fetch(t.Context(), r, transfer.Request{Snapshot: name}, nil)
		require.NoError(t, err)
		require.Len(t, arrivals, 1)
		require.Equal(t, "rows="+want, fsynctest.Files(t, arrivals[0].Staged))
		require.Equal(t, dir, arrivals[0].Place.Path)
		require.Equal(t, "rows=live", fsynctest.Files(t, dir))
	}
}

func TestARestoreOfAListedSnapshotStartsResticOnce(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	tried := backuptest.SnapshotOf("friday", 9, transfer.TrialTag+transfer.Verified, transfer.TreeTag+"12")
	tried.Original, tried.Tree = "untried", "1234"
	request := transfer.Request{Snapshot: "friday", Listed: []transfer.Snapshot{tried}}
	arrivals, err := Fetch(t.Context(), r, request, nil)
	require.NoError(t, err)
	require.Equal(t, "rows=friday", fsynctest.Files(t, arrivals[0].Staged))
	require.Len(t, e.Commands, 1)

	request.Listed[0].Tree, request.Listed[0].Summary.Bytes = "repaired", 1000
	_, err = Fetch(t.Context(), r, request, nil)
	require.ErrorContains(t, err, "files are missing")
}

func TestASnapshotMayChangeAfterItWasListed(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	request := transfer.Request{Snapshot: "untried", Listed: []transfer.Snapshot{backuptest.SnapshotOf("untried", 6)}}
	_, err := Fetch(t.Context(), r, request, nil)
	require.ErrorContains(t, err, "no snapshot untried")

	e.Snapshots[0].Original = "untried"
	arrivals, err := Fetch(t.Context(), r, request, nil)
	require.NoError(t, err)
	require.Equal(t, "rows=tuesday", fsynctest.Files(t, arrivals[0].Staged))
}

func TestWhichSnapshotsAreNotRestored(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	_, err := Fetch(t.Context(), r, transfer.Request{Snapshot: "sunday"}, nil)
	require.ErrorContains(t, err, "no snapshot sunday")

	e.Snapshots[1].Original, e.Snapshots[1].Summary.Bytes = "before the repair", 1000
	_, err = Fetch(t.Context(), r, transfer.Request{Snapshot: "friday"}, nil)
	require.ErrorContains(t, err, "files are missing")
	_, err = Fetch(t.Context(), r, transfer.Request{Snapshot: "friday", IsNamed: true}, nil)
	require.NoError(t, err)

	e.Snapshots[0].Paths = []string{transfer.FilesPath + "uploads"}
	_, err = Fetch(t.Context(), r, transfer.Request{Snapshot: "tuesday"}, nil)
	require.ErrorContains(t, err, "no longer has that mount")
	e.Snapshots[0].Paths = []string{transfer.DumpPath}
	_, err = Fetch(t.Context(), r, transfer.Request{Snapshot: "tuesday"}, nil)
	require.ErrorContains(t, err, "no restore command")
}

func TestARestoreLeavesWhatItsServiceOnlyReads(t *testing.T) {
	r, e, dir := backuptest.NewRepository(t)
	fsynctest.Write(t, e.Local.Path(), "disk/theirs/rows=theirs")
	entries := []spec.VolumeEntry{{Type: "bind", Source: dir, Target: "/data"}, {Type: "bind", Source: e.Local.Path("disk", "theirs"), Target: "/theirs", ReadOnly: true}}
	projecttest.Set(&r.Service, "volumes", spec.Encode(entries))
	e.Snapshots[1].Paths = append(e.Snapshots[1].Paths, transfer.FilesPath+"theirs")
	arrivals, err := Fetch(t.Context(), r, transfer.Request{Snapshot: "friday"}, nil)
	require.NoError(t, err)
	require.Len(t, arrivals, 1)
	require.Equal(t, "/data", arrivals[0].Target)
}

func TestTheFilesBesideADumpAreStagedToo(t *testing.T) {
	r, e, dir := backuptest.NewRepository(t)
	photos := e.Local.Path("disk", "photos")
	entries := []spec.VolumeEntry{{Type: "bind", Source: dir, Target: "/data"}, {Type: "bind", Source: photos, Target: "/photos", ReadOnly: true}}
	projecttest.Set(&r.Service, "volumes", spec.Encode(entries))
	require.NoError(t, os.Mkdir(photos, 0o755))
	e.Snapshots[1].Paths = []string{transfer.FilesPath + "photos", transfer.DefinitionPath, transfer.DumpPath}
	arrivals, err := Fetch(t.Context(), r, transfer.Request{Snapshot: "friday"}, nil)
	require.ErrorContains(t, err, "no restore command", "it goes on to the dump")
	require.Len(t, arrivals, 1)
	require.Equal(t, "/photos", arrivals[0].Target)
	require.Equal(t, "rows=friday", fsynctest.Files(t, arrivals[0].Staged))
}
