package data

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// A resticEngine runs an imitation of restic in each container. A restored directory has one file, with the snapshot's ID.
type resticEngine struct {
	*recorder
	snapshots []transfer.Snapshot
	expired   []transfer.Snapshot
	isMissing bool
	commands  []string
	output    []byte // of the last container, with the header of its stream
	code      int64
}

func (e *resticEngine) print(stream byte, text []byte) {
	e.output = append(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(text))), text...)
}

func (e *resticEngine) ContainerCreate(_ context.Context, o client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	args := o.Config.Cmd
	e.commands, e.output, e.code = append(e.commands, strings.Join(args, " ")), nil, 0
	switch {
	case args[0] == "snapshots" && e.isMissing:
		e.print(2, []byte("Fatal: unable to open config file: Stat: stat /repository/config: no such file or directory\nIs there a repository at the following location?\n"))
		e.code = 10
	case args[0] == "snapshots":
		e.print(1, spec.Encode(e.snapshots))
	case args[0] == "forget" && slices.Contains(args, "--dry-run"):
		e.print(1, spec.Encode([]expiry{{e.expired}}))
	case args[0] == "restore" && !slices.ContainsFunc(e.snapshots, func(s transfer.Snapshot) bool { return s.ID == args[1] }):
		e.print(2, []byte("Fatal: failed to find snapshot\n"))
		e.code = 1
	case args[0] == "restore":
		name := path.Base(args[slices.Index(args, "--include")+1])
		fsynctest.Write(e.t, o.HostConfig.Mounts[0].Source, name+"/rows="+args[1])
	}
	return client.ContainerCreateResult{ID: "restic"}, nil
}

func (e *resticEngine) ContainerAttach(context.Context, string, client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	conn, _ := net.Pipe()
	return client.ContainerAttachResult{HijackedResponse: client.HijackedResponse{Conn: conn, Reader: bufio.NewReader(bytes.NewReader(e.output))}}, nil
}

func (*resticEngine) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (e *resticEngine) ContainerWait(context.Context, string, client.ContainerWaitOptions) client.ContainerWaitResult {
	exit := make(chan container.WaitResponse, 1)
	exit <- container.WaitResponse{StatusCode: e.code}
	return client.ContainerWaitResult{Result: exit}
}

func snapshotOf(id string, day int, tags ...string) transfer.Snapshot {
	return transfer.Snapshot{
		ID: id, Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), Group: "shop", Paths: []string{transfer.FilesPath + "data", transfer.DefinitionPath},
		Tags: append([]string{"db", transfer.ClusterTag + "ours"}, tags...),
	}
}

// newRepository returns the repository of a service which runs, and has written "live" to the directory that it mounts at /data.
// The snapshots are listed in no order, as a repository with several hosts may have them.
func newRepository(t *testing.T) (r *repository, e *resticEngine, dir string) {
	e = &resticEngine{recorder: newRecorder(t), snapshots: []transfer.Snapshot{snapshotOf("tuesday", 6), snapshotOf("friday", 9), snapshotOf("monday", 5)}}
	dir = observe.RealPath(e.l.Path("disk", "data"))
	fsynctest.Write(t, e.l.Path(), "disk/data/rows=live")
	e.runs("db-1", "db", dir)
	e.containers[0].Mounts[0].Destination = "/data"
	o := e.operation(state.Journal{})
	o.Docker = silentCli{boxd: e}
	s := project.Service{Name: "db", Images: []project.Image{{}}, Data: []string{dir}}
	s.Definition = project.NewDefinition(map[string]json.RawMessage{"volumes": spec.Encode([]spec.VolumeEntry{{Type: "bind", Source: dir, Target: "/data"}})})
	owner := transfer.Owner{Cluster: "ours", Group: "shop", Service: "db"}
	return &repository{operation: o, Backup: &project.Backup{Repository: "rest:first"}, service: s, owner: owner}, e, dir
}

func TestARestoreStagesTheNamedSnapshotOrTheLatest(t *testing.T) {
	for name, want := range map[string]string{"": "friday", "mon": "monday", "tuesday": "tuesday"} {
		r, _, dir := newRepository(t)
		arrivals, err := r.fetchRequested(t.Context(), transfer.Request{Snapshot: name})
		require.NoError(t, err)
		require.Len(t, arrivals, 1)
		require.Equal(t, "rows="+want, fsynctest.Files(t, arrivals[0].staged))
		require.Equal(t, dir, arrivals[0].place.Path)
		require.Equal(t, "rows=live", fsynctest.Files(t, dir))
	}
}

func TestARestoreOfAListedSnapshotStartsResticOnce(t *testing.T) {
	r, e, _ := newRepository(t)
	tried := snapshotOf("friday", 9, transfer.TrialTag+transfer.Verified, transfer.TreeTag+"12")
	tried.Original, tried.Tree = "untried", "1234"
	request := transfer.Request{Snapshot: "friday", Listed: []transfer.Snapshot{tried}}
	arrivals, err := r.fetchRequested(t.Context(), request)
	require.NoError(t, err)
	require.Equal(t, "rows=friday", fsynctest.Files(t, arrivals[0].staged))
	require.Len(t, e.commands, 1)

	request.Listed[0].Tree, request.Listed[0].Summary.Bytes = "repaired", 1000
	_, err = r.fetchRequested(t.Context(), request)
	require.ErrorContains(t, err, "files are missing")
}

func TestASnapshotMayChangeAfterItWasListed(t *testing.T) {
	r, e, _ := newRepository(t)
	request := transfer.Request{Snapshot: "untried", Listed: []transfer.Snapshot{snapshotOf("untried", 6)}}
	_, err := r.fetchRequested(t.Context(), request)
	require.ErrorContains(t, err, "no snapshot untried")

	e.snapshots[0].Original = "untried"
	arrivals, err := r.fetchRequested(t.Context(), request)
	require.NoError(t, err)
	require.Equal(t, "rows=tuesday", fsynctest.Files(t, arrivals[0].staged))
}

func TestWhichSnapshotsAreNotRestored(t *testing.T) {
	r, e, _ := newRepository(t)
	_, err := r.fetchRequested(t.Context(), transfer.Request{Snapshot: "sunday"})
	require.ErrorContains(t, err, "no snapshot sunday")

	e.snapshots[1].Original, e.snapshots[1].Summary.Bytes = "before the repair", 1000
	_, err = r.fetchRequested(t.Context(), transfer.Request{Snapshot: "friday"})
	require.ErrorContains(t, err, "files are missing")
	_, err = r.fetchRequested(t.Context(), transfer.Request{Snapshot: "friday", IsNamed: true})
	require.NoError(t, err)

	e.snapshots[0].Paths = []string{transfer.FilesPath + "uploads"}
	_, err = r.fetchRequested(t.Context(), transfer.Request{Snapshot: "tuesday"})
	require.ErrorContains(t, err, "no longer has that mount")
	e.snapshots[0].Paths = []string{transfer.DumpPath}
	_, err = r.fetchRequested(t.Context(), transfer.Request{Snapshot: "tuesday"})
	require.ErrorContains(t, err, "no restore command")
}

func TestARestoreLeavesWhatItsServiceOnlyReads(t *testing.T) {
	r, e, dir := newRepository(t)
	fsynctest.Write(t, e.l.Path(), "disk/theirs/rows=theirs")
	entries := []spec.VolumeEntry{{Type: "bind", Source: dir, Target: "/data"}, {Type: "bind", Source: e.l.Path("disk", "theirs"), Target: "/theirs", ReadOnly: true}}
	projecttest.Set(&r.service, "volumes", spec.Encode(entries))
	e.snapshots[1].Paths = append(e.snapshots[1].Paths, transfer.FilesPath+"theirs")
	arrivals, err := r.fetchRequested(t.Context(), transfer.Request{})
	require.NoError(t, err)
	require.Len(t, arrivals, 1)
	require.Equal(t, "/data", arrivals[0].Target)
}

func TestOnlyItsTrialReplacesTheDataOfAServiceThatTheNodeRuns(t *testing.T) {
	for assignment, want := range map[string]string{`{"services": [{"name": "db"}]}`: "rows=live", `{}`: "rows=friday"} {
		r, e, dir := newRepository(t)
		file := filepath.Join(e.l.Root, project.AssignmentPath("shop"))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(assignment), 0o600))
		arrivals, err := r.fetchRequested(t.Context(), transfer.Request{})
		require.NoError(t, err)
		s := &session{local: e.l, op: r.operation, arrivals: arrivals, fetched: []string{"db"}, recalled: map[string]state.Restore{}}
		require.NoError(t, s.stageForTrial(t.Context(), transfer.Request{Revision: 7, Document: "next"}))
		require.Equal(t, want, fsynctest.Files(t, dir))
		require.Contains(t, fsynctest.Files(t, filepath.Dir(dir)), "rows=live", "what is replaced is kept")
		record, err := state.Load(e.l)
		require.NoError(t, err)
		require.Equal(t, state.Staged, record.Restores["db"].Phase)
		require.Equal(t, want == "rows=live", len(record.Restores["db"].Exchanges) == 1)
	}
}

func TestAnUndoNeedsWhatItsRestoreHasDisplaced(t *testing.T) {
	r, e, dir := newRepository(t)
	record, err := state.Load(e.l)
	require.NoError(t, err)
	exchange := state.Exchange{Swap: state.Swap{Path: dir, Aside: dir + ".1.replaced"}}
	record.Restores["db"] = state.Restore{Phase: state.Kept, Revision: 7, Exchanges: []state.Exchange{exchange}, InUse: map[string][]string{"web": {dir + "-deleted"}}}
	require.NoError(t, record.Save(e.l))
	s := &session{local: e.l, op: r.operation, recalled: map[string]state.Restore{}}
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7}), "is gone")

	fsynctest.Write(t, exchange.Aside, "rows=earlier")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 6}), "has displaced no data")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7, Names: []string{"web"}}), "--empty-volumes web")
	require.ErrorContains(t, s.recall(t.Context(), transfer.Request{Service: "web"}), "was deleted")
	require.NoError(t, s.recall(t.Context(), transfer.Request{Service: "db", Revision: 7}))
	require.Equal(t, exchange.Aside, s.recalled["db"].Exchanges[0].Staged)
}

func TestABackupDeletesOnlyExpiredSnapshotsAndNeverTheLastProvedOne(t *testing.T) {
	r, e, _ := newRepository(t)
	proved := snapshotOf("proved", 1, transfer.TrialTag+transfer.Restored)
	e.snapshots, e.expired = append(e.snapshots, proved), []transfer.Snapshot{proved, e.snapshots[2]}
	earlier, err := r.snapshots(t.Context())
	require.NoError(t, err)
	b := &backup{repository: r, task: withEmptyStore(), shared: dueForExpiry(), earlier: earlier, snapshot: snapshotOf("new", 10, transfer.ByTag+transfer.BySchedule)}
	e.commands = nil
	require.NoError(t, b.findExpired(t.Context()))
	require.NoError(t, b.forget(t.Context(), true))
	require.Empty(t, e.commands, "without a policy, all stay")

	b.Keep = map[string]int{"daily": 3}
	require.NoError(t, b.findExpired(t.Context()))
	require.NoError(t, b.forget(t.Context(), true))
	require.Len(t, e.commands, 2)
	require.Contains(t, e.commands[0], "--dry-run")
	require.Equal(t, "forget --prune monday", e.commands[1])
}

func TestARepositoryThatHasVanishedIsNotCreatedAgain(t *testing.T) {
	r, e, _ := newRepository(t)
	e.isMissing = true
	_, unlisted := r.snapshots(t.Context())
	err := r.open(t.Context(), unlisted, false)
	require.ErrorContains(t, err, "although there were backups")
	require.NotContains(t, e.commands, "init")
	err = r.open(t.Context(), unlisted, true)
	require.NoError(t, err)
	require.Contains(t, e.commands, "init")

	require.False(t, r.wasUsed(runs.Record{}))
	last := runs.Record{Succeeded: time.Now()}
	require.True(t, r.wasUsed(last), "release 0.5.0 has not said where its backup is")
	last.SetData(r.Repository, []string{"another volume"})
	require.True(t, r.wasUsed(last))
	r.Repository = "rest:second"
	require.False(t, r.wasUsed(last))
}

func TestABackupRecordsThePlacesThatItHas(t *testing.T) {
	r, e, dir := newRepository(t)
	r.service.Data = nil // the workstation cannot tell that a path below /etc is a directory with data
	socket := container.MountPoint{Type: "bind", Source: "/run", Destination: "/run", RW: true}
	e.containers[0].Mounts = append(e.containers[0].Mounts, socket)
	facts, err := r.look(t.Context(), r.service)
	require.NoError(t, err)
	saved, err := savedData(facts, project.Backup{})
	require.NoError(t, err)
	b := &backup{repository: r, task: &task{}, shared: &sharedRepository{}, snapshot: snapshotOf("new", 10), capture: capture{names: savedNames(facts, saved)}}
	require.NoError(t, b.check(t.Context()))

	record := runs.Record{Proof: "restored", Proved: time.Now()}
	record.SetData(r.Repository, nil)
	b.note(&record)
	require.True(t, record.Has(r.Repository, dir, nil))
	require.False(t, record.Has(r.Repository, "/run", []string{"/run"}))
	require.False(t, record.Has("rest:second", dir, []string{dir}))
	require.Equal(t, "restored", record.Proof)

	record.SetData("rest:earlier", nil)
	b.note(&record)
	require.Empty(t, record.Proof, "that was a trial of another repository")
}

func TestADumpDoesNotStandForADirectoryOfTheSystem(t *testing.T) {
	s := spec.Service{Service: &project.Service{}}
	for _, source := range []string{"/etc/shop-keys", "/srv/db"} {
		s.Mounts = append(s.Mounts, spec.Mount{Place: spec.Place{Target: source, Source: source}})
	}
	require.Equal(t, []string{"/etc/shop-keys", "/srv/db"}, writableDirs(s, false))
	require.Equal(t, []string{"/srv/db"}, writableDirs(s, true))
}
