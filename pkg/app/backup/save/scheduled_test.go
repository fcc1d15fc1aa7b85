package save

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestABackupThatHangsIsStopped(t *testing.T) {
	local := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	unlock, err := operation.Node{Docker: backuptest.SilentCli{}}.Host(local).Lock(t.Context(), project.DataLock)
	require.NoError(t, err)
	defer unlock()
	synctest.Test(t, func(t *testing.T) { // its clock begins at midnight
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		defer time.AfterFunc(8*time.Hour, cancel).Stop()
		waiting := &schedule.Task{Node: operation.Node{Docker: backuptest.SilentCli{}}, Local: local}
		for _, c := range []struct {
			timeout time.Duration
			want    string
		}{{0, "it had not ended when the backup of 2000-01-01 06:05 UTC was due"}, {time.Minute, "at its timeout of 1m"}} {
			tasks := project.Tasks{Backup: &project.Backup{Schedule: "5 * * * *", Timing: project.Timing{Timeout: c.timeout}}}
			results := backUpInTime(ctx, waiting, []*backup{{task: waiting, limit: limitOf(tasks, time.Now())}})
			require.ErrorContains(t, results[0].failure, c.want)
		}
	})
}

func TestABackupIsChargedOnlyForItsOwnSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backup{limit: limit{10 * time.Minute, operation.ErrStopped}}
		for _, want := range []error{nil, operation.ErrStopped} {
			time.Sleep(time.Hour)
			b.step(t.Context(), func(ctx context.Context) error {
				time.Sleep(6 * time.Minute)
				return ctx.Err()
			})
			require.Equal(t, want, b.failure)
		}
	})
}

// A stuckEngine ignores its context, as a call to a dead disk does.
type stuckEngine struct {
	client.APIClient
	result chan error
}

func (e stuckEngine) ContainerList(context.Context, client.ContainerListOptions) (client.ContainerListResult, error) {
	return client.ContainerListResult{}, <-e.result
}

func TestABackupThatCannotBeStoppedIsGivenUp(t *testing.T) {
	local := backuptest.NewRecorder(t).Operation(state.OperationJournal{}).Local
	synctest.Test(t, func(t *testing.T) {
		boxd := stuckEngine{result: make(chan error)}
		stuck := &schedule.Task{Node: operation.Node{Docker: backuptest.SilentCli{Boxd: boxd}}, Local: local}
		results := backUpInTime(t.Context(), stuck, []*backup{{task: stuck, limit: limit{time.Hour, operation.ErrStopped}}})
		boxd.result <- operation.ErrStopped
		require.ErrorContains(t, results[0].failure, "was given up")
	})
}
