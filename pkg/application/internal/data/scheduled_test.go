package data

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestABackupThatHangsIsStopped(t *testing.T) {
	local := project.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	unlock, err := Node{Docker: silentCli{}}.host(local).Lock(t.Context(), project.DataLock)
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
