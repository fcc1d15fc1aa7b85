package runner

import (
	"context"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

type silentCli struct{ command.Cli }

func (silentCli) Err() *streams.Out { return streams.NewOut(io.Discard) }

func TestABackupThatHangsIsStopped(t *testing.T) {
	local := project.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	unlock, err := lock(t.Context(), local.Path(project.DataLock))
	require.NoError(t, err)
	defer unlock()
	synctest.Test(t, func(t *testing.T) { // its clock begins at midnight
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		defer time.AfterFunc(8*time.Hour, cancel).Stop()
		backup := task{Node: Node{Docker: silentCli{}}, local: local}
		require.ErrorContains(t, backup.runBackup(ctx, "5 * * * *"), "it had not ended when the backup of 2000-01-01 06:05 UTC was due")
	})
}
