package save

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
)

// scripted returns a backup that has just uploaded its snapshot, and whose repository was checked a minute ago.
func scripted(t *testing.T, results map[string]backuptest.Result) (*backup, *backuptest.Script) {
	r, script := backuptest.NewScripted(t, func(command, _ string) backuptest.Result { return results[strings.Fields(command)[0]] })
	r.Settings.Schedule = "* * * * *"
	b := &backup{op: r.Op, repo: r, task: withEmptyStore(), snapshot: backuptest.SnapshotOf("new", 10), last: runs.Record{Expired: time.Now()}}
	b.shared = &sharedRepository{upkeep: upkeep{Upkeep: runs.Upkeep{Checked: time.Now().Add(-time.Minute)}}}
	return b, script
}

func TestNoBackupSucceedsAfterItsRepositoryHasLostAFile(t *testing.T) {
	for _, by := range []string{transfer.BySchedule, transfer.ByOperator, transfer.ByDeploy} {
		b, _ := scripted(t, map[string]backuptest.Result{"check": {Stderr: "pack 9c9f6f44: does not exist", Code: 1}})
		if by == transfer.BySchedule {
			b.shared.checkFiles = func() error { return b.repo.CheckFiles(t.Context()) }
		}
		b.planUpkeep(transfer.Backup{By: by})
		err := b.check(t.Context())
		require.ErrorIs(t, err, restic.ErrInconsistent, by)
		require.ErrorContains(t, err, "'appctl backup -p shop --repair'")
		require.Zero(t, b.saved.Snapshot)
	}
}

func TestAScheduledBackupNeedsAWholeCheckOnlyInDoubt(t *testing.T) {
	for quick, want := range map[error]string{nil: "", errors.New("another node has pruned meanwhile"): "check"} {
		b, script := scripted(t, nil)
		b.shared.checkFiles = func() error { return quick }
		b.planUpkeep(transfer.Backup{By: transfer.BySchedule})
		require.NoError(t, b.check(t.Context()))
		require.Equal(t, want, script.Verbs())
	}
}

func TestARepairHasAllFilesReadAgain(t *testing.T) {
	b, script := scripted(t, nil)
	b.shared.isOpen, b.shared.isRepairing, b.shared.all = true, true, []transfer.Snapshot{backuptest.SnapshotOf("earlier", 9)}
	for range 2 {
		require.NoError(t, b.awaitRepository(t.Context()))
	}
	require.Equal(t, []string{"repair index"}, script.Commands)
	require.Contains(t, b.optionsFor(b.snapshot), "--force")
}

func TestARefusedDeletionFailsNoBackupAndPrunesNothing(t *testing.T) {
	const undeleted = "\nunable to remove snapshot/1 from the repository"
	for stderr, isRefusal := range map[string]bool{
		"Remove(<snapshot/1>) failed: unexpected HTTP response (403): 403 Forbidden" + undeleted: true,
		"Remove(<snapshot/1>) returned error, retrying after 1s: 403 Forbidden":                  true,
		"Remove(<snapshot/1>) failed: connection reset" + undeleted:                              false,
	} {
		b, script := scripted(t, map[string]backuptest.Result{"forget": {Stderr: stderr}})
		b.shared.expired = []string{"1"}
		err := b.forget(t.Context(), true)
		require.Equal(t, isRefusal, err == nil, err)
		require.Equal(t, isRefusal, b.shared.KeepsExpired)
		require.Equal(t, "forget", script.Verbs())
		require.Empty(t, b.saved.Warning, "which would be a problem in the status")
	}
}

func TestARepairCutsNothingThatALaterNodeMayUpload(t *testing.T) {
	for _, defersCut := range []bool{false, true} {
		isCut := false
		b, _ := scripted(t, nil)
		b.repo, _ = backuptest.NewScripted(t, func(command, _ string) backuptest.Result {
			isCut = isCut || strings.HasPrefix(command, "repair snapshots")
			if strings.HasPrefix(command, "check") && !isCut { // the index is repaired, and an earlier snapshot lacks data
				return backuptest.Result{Stdout: "check snapshots, trees and blobs", Stderr: "Fatal: repository contains errors", Code: 1}
			}
			return backuptest.Result{}
		})
		b.shared.needsCheck, b.shared.isRepairing, b.shared.defersCut = true, true, defersCut
		require.NoError(t, b.check(t.Context()))
		require.Equal(t, !defersCut, isCut)
		require.Equal(t, defersCut, b.shared.Checked.IsZero())
	}
}
