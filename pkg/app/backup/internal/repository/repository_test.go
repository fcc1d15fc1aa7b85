package repository_test

import (
	"bufio"
	"context"
	"net"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A flooder is an engine whose one container writes twice repository.MaxOutput, and exits with 0.
type flooder struct{ *backuptest.Recorder }

func (flooder) ContainerCreate(context.Context, client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	return client.ContainerCreateResult{}, nil
}

func (flooder) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (flooder) ContainerAttach(context.Context, string, client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	ours, theirs := net.Pipe()
	go func() {
		mebibyte := append([]byte{1, 0, 0, 0, 0, 0x10, 0, 0}, make([]byte, 1<<20)...)
		for range 2 * repository.MaxOutput >> 20 {
			_, _ = theirs.Write(mebibyte) // the reader may have left
		}
		_ = theirs.Close() // it never fails
	}()
	return client.ContainerAttachResult{HijackedResponse: client.HijackedResponse{Conn: ours, Reader: bufio.NewReader(ours)}}, nil
}

func (flooder) ContainerWait(context.Context, string, client.ContainerWaitOptions) client.ContainerWaitResult {
	exit := make(chan container.WaitResponse, 1)
	exit <- container.WaitResponse{}
	return client.ContainerWaitResult{Result: exit}
}

func TestAForgedDefinitionCannotFillTheMemory(t *testing.T) {
	boxd := flooder{backuptest.NewRecorder(t)}
	o := boxd.Operation(state.OperationJournal{})
	o.Node.Docker = backuptest.SilentCli{Boxd: boxd}
	r := &repository.Repository{Op: o, Settings: &project.Backup{Repository: "rest:"}, Service: project.Service{Images: []project.Image{{}}}}
	_, err := r.ReadDefinition(t.Context(), "forged")
	require.ErrorContains(t, err, "/definition.json is invalid")
	_, err = repository.Decode[restore.SavedServer](t.Context(), r, repository.Run{Args: []string{"dump"}})
	require.ErrorContains(t, err, "restic dump prints more than 64 MiB")
}

func TestARepositoryThatHasVanishedIsNotCreatedAgain(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	e.IsMissing = true
	_, unlisted := r.Snapshots(t.Context())
	err := r.Open(t.Context(), unlisted, false)
	require.ErrorContains(t, err, "although there were backups")
	require.NotContains(t, e.Commands, "init")
	err = r.Open(t.Context(), unlisted, true)
	require.NoError(t, err)
	require.Contains(t, e.Commands, "init")

	require.False(t, r.WasUsed(runs.Record{}))
	last := runs.Record{Succeeded: time.Now()}
	require.True(t, r.WasUsed(last), "release 0.5.0 has not said where its backup is")
	last.SetData(r.Settings.Repository, []string{"another volume"})
	require.True(t, r.WasUsed(last))
	r.Settings.Repository = "rest:second"
	require.False(t, r.WasUsed(last))
}
