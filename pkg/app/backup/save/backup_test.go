package save

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// A dumper is an engine whose one exec writes some output, and then has a result.
type dumper struct {
	*backuptest.Recorder
	output string
	result client.ExecInspectResult
	err    error
}

func (dumper) ExecCreate(context.Context, string, client.ExecCreateOptions) (client.ExecCreateResult, error) {
	return client.ExecCreateResult{}, nil
}

func (d dumper) ExecAttach(context.Context, string, client.ExecAttachOptions) (client.ExecAttachResult, error) {
	conn, _ := net.Pipe()
	frame := append([]byte{1, 0, 0, 0, 0, 0, 0, byte(len(d.output))}, d.output...)
	return client.ExecAttachResult{HijackedResponse: client.HijackedResponse{Conn: conn, Reader: bufio.NewReader(bytes.NewReader(frame))}}, nil
}

func (d dumper) ExecInspect(context.Context, string, client.ExecInspectOptions) (client.ExecInspectResult, error) {
	return d.result, d.err
}

func TestOnlyAWholeDumpIsSaved(t *testing.T) {
	for failure, d := range map[string]dumper{
		"":                        {output: "rows"},
		"has exited with code 1":  {output: "ro", result: client.ExecInspectResult{ExitCode: 1}},
		"has ended before it did": {output: "ro", result: client.ExecInspectResult{Running: true}},
		"cannot tell how":         {output: "ro", err: errors.New("boxd is down")},
		"has written nothing":     {},
	} {
		d.Recorder = backuptest.NewRecorder(t)
		d.Runs("db-1", "db", t.TempDir())
		o := d.Operation(state.OperationJournal{})
		o.Node.Docker = backuptest.SilentCli{Boxd: d}
		b := backup{op: o, repo: &repository.Repository{Op: o, Settings: &project.Backup{Dump: []string{"dump"}}, Service: project.Service{Name: "db"}}}
		b.shared = &sharedRepository{isOpen: true}
		b.capture.dir = t.TempDir()
		err := b.dump(t.Context())
		if failure != "" {
			require.ErrorContains(t, err, failure)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "dump=rows", fsynctest.Files(t, filepath.Dir(b.capture.mounts[0].Source)))
	}
}

func TestASnapshotOpensNoOtherRepository(t *testing.T) {
	s := project.Service{Definition: project.Definition{"command": spec.Encode("of-the-service")}, Hidden: []string{"canary", "of-the-service"}}
	s = withoutRepository(projecttest.WithBackup(s, project.Backup{Repository: "rest:canary", Environment: map[string]string{"KEY": "canary"}, Dump: []string{"dump"}}))
	require.NotContains(t, string(spec.Encode(s)), "canary")
	require.Equal(t, []string{"of-the-service"}, s.Hidden)
	require.Equal(t, []string{"dump"}, s.Tasks().Backup.Dump)
}

func TestAStoppedServiceOpensNoOtherRepository(t *testing.T) {
	running := projecttest.WithBackup(project.Service{Definition: project.Definition{}}, project.Backup{Repository: "rest:canary"})
	running.Images = []project.Image{{Name: "app"}, {Name: "restic"}}
	stopped := running.Stop()
	saved := withoutRepository(stopped)
	require.NotContains(t, string(spec.Encode(saved)), "canary")
	require.Equal(t, "rest:canary", stopped.Start().Tasks().Backup.Repository, "the original must not change")

	restored := saved.WithBackupOf(running)
	require.True(t, restored.IsStopped())
	require.Equal(t, running.Images, restored.Images)
	require.Equal(t, "rest:canary", restored.Start().Tasks().Backup.Repository)
}

func TestABackupWithoutAScheduleHasTime(t *testing.T) {
	require.Greater(t, limitOf(project.Tasks{Backup: &project.Backup{}}, time.Now()).left, 30*time.Minute)
}

func TestABackupRecordsThePlacesThatItHas(t *testing.T) {
	r, e, dir := backuptest.NewRepository(t)
	r.Service.Data = nil // the workstation cannot tell that a path below /etc is a directory with data
	socket := container.MountPoint{Type: "bind", Source: "/run", Destination: "/run", RW: true}
	e.Containers[0].Mounts = append(e.Containers[0].Mounts, socket)
	facts, err := r.Op.Look(t.Context(), r.Service)
	require.NoError(t, err)
	saved, err := locate.SavedData(facts, project.Backup{})
	require.NoError(t, err)
	b := &backup{op: r.Op, repo: r, task: &schedule.Task{}, shared: &sharedRepository{}, snapshot: backuptest.SnapshotOf("new", 10), capture: capture{names: locate.SavedNames(facts, saved)}}
	require.NoError(t, b.check(t.Context()))

	record := runs.Record{Proof: "restored", Proved: time.Now()}
	record.SetData(r.Settings.Repository, nil)
	b.note(&record)
	require.True(t, record.Has(r.Settings.Repository, dir, nil))
	require.False(t, record.Has(r.Settings.Repository, "/run", []string{"/run"}))
	require.False(t, record.Has("rest:second", dir, []string{dir}))
	require.Equal(t, "restored", record.Proof)

	record.SetData("rest:earlier", nil)
	b.note(&record)
	require.Empty(t, record.Proof, "that was a trial of another repository")
}
