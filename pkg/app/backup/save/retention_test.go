package save

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestOnlyTheDefaultKeepsTheLast48Hours(t *testing.T) {
	tagsOf := func(stored string, own map[string]int) string {
		var setting project.ClusterBackup
		require.NoError(t, json.Unmarshal([]byte(`{"keep": `+stored+`}`), &setting))
		db := project.Service{Name: "db", Data: []string{"/srv/db"}, Definition: project.Definition{
			"volumes": json.RawMessage(`[{"type": "bind", "source": "/srv/db", "target": "/data"}]`),
		}}
		inherited := project.Inherit("shop", []project.Service{projecttest.WithBackupOptions(db, project.BackupOptions{Keep: own})}, &setting)[0].Inherited

		return strings.Join(backupset.KeepTags(inherited.Keep, inherited.KeepWithin), " ")
	}
	const of070 = `{"daily": 7, "monthly": 6, "weekly": 4}`
	require.Contains(t, tagsOf(of070, nil), "keep=daily:7 keep=monthly:6 keep=weekly:4 keep=hours:48")
	require.NotContains(t, tagsOf(`{"last": 2}`, nil), "hours")
	require.NotContains(t, tagsOf(of070, map[string]int{"last": 2}), "hours")
}

func TestABackupDeletesOnlyExpiredSnapshotsAndNeverTheLastProvedOne(t *testing.T) {
	expire := func(keep ...string) []string {
		r, e, _ := backuptest.NewRepository(t)
		b, _ := runOf(r)
		b.task.Store, b.shared, b.capture.project = withEmptyStore().Store, dueForExpiry(), []string{"db"}
		b.earlier = []transfer.Snapshot{
			backuptest.SnapshotOf("proved", 1, "by=schedule", "trial=restored"), backuptest.SnapshotOf("monday", 5, "by=schedule"),
			backuptest.SnapshotOf("friday", 9, "by=schedule"),
		}
		b.snapshot = backuptest.SnapshotOf("new", 10, append(keep, "by=schedule")...)
		require.NoError(t, b.findExpired(t.Context()))
		require.NoError(t, b.forget(t.Context(), true))
		return e.Commands
	}
	require.Empty(t, expire(), "without a policy, all stay")
	require.Equal(t, []string{"forget monday", "prune"}, expire("keep=daily:2"))
}

func TestAFailedBackupFreesWhatItsPolicyAllows(t *testing.T) {
	listing, err := json.Marshal([]transfer.Snapshot{
		backuptest.SnapshotOf("monday", 5, "by=schedule", "keep=last:10"), backuptest.SnapshotOf("friday", 9, "by=schedule", "keep=last:10"),
	})
	require.NoError(t, err)
	commandsAfter := func(by string, check backuptest.Result) []string {
		r, e := backuptest.NewScripted(t, func(command, _ string) backuptest.Result {
			if strings.HasPrefix(command, "check") {
				return check
			}
			return backuptest.Result{Stdout: string(listing)}
		})
		r.Settings.Keep, r.HasNoCache = map[string]int{"last": 1}, true
		b, _ := runOf(r)
		b.task.Store, b.capture.project, b.shared.isOpen = withEmptyStore().Store, []string{"db"}, true
		b.failure = errors.New("no space left on device")
		expireAfterFailures(t.Context(), b.run.all, transfer.Backup{By: by})
		return e.Commands[min(1, len(e.Commands)):]
	}
	const check = "check --no-lock --no-cache"
	require.Equal(t, []string{check, "forget monday", "prune --max-repack-size 0", "prune"}, commandsAfter(transfer.BySchedule, backuptest.Result{}))
	require.Equal(t, []string{check}, commandsAfter(transfer.BySchedule, backuptest.Result{Code: 1, Stderr: "Fatal: repository contains errors"}))
	require.Empty(t, commandsAfter(transfer.ByDeploy, backuptest.Result{}))
}
