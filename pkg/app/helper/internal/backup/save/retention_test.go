package save

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/backuptest"
	"github.com/corebox-os/corebox/pkg/app/retention"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheDefaultKeepsTheLast48Hours(t *testing.T) {
	forget := func(stored string, own map[string]int) string {
		var setting project.ClusterBackup
		require.NoError(t, json.Unmarshal([]byte(`{"keep": `+stored+`}`), &setting))
		db := project.Service{Name: "db", Data: []string{"/srv/db"}, Definition: project.NewDefinition(map[string]json.RawMessage{
			"volumes": json.RawMessage(`[{"type": "bind", "source": "/srv/db", "target": "/data"}]`),
		})}
		inherited := project.Inherit("shop", []project.Service{db.WithBackupOptions(project.BackupOptions{Keep: own})}, &setting)[0].Inherited

		r, e, _ := backuptest.NewRepository(t)
		r.Settings.Keep, r.Settings.KeepWithin = inherited.Keep, inherited.KeepWithin
		b := &backup{op: r.Op, repo: r, task: withEmptyStore(), shared: dueForExpiry(), earlier: e.Snapshots, snapshot: backuptest.SnapshotOf("new", 10, transfer.ByTag+transfer.BySchedule)}
		require.NoError(t, b.findExpired(t.Context()))
		return e.Commands[0]
	}
	const of070 = `{"daily": 7, "monthly": 6, "weekly": 4}`
	require.Contains(t, forget(of070, nil), "--keep-daily=7 --keep-monthly=6 --keep-weekly=4 --keep-within=48h")
	require.NotContains(t, forget(`{"last": 2}`, nil), "--keep-within")
	require.NotContains(t, forget(of070, map[string]int{"last": 2}), "--keep-within")
}

func TestADumpGoesWithItsSnapshot(t *testing.T) {
	all := []transfer.Snapshot{
		backuptest.Tagged("expired", "db cluster=c dump=1"), backuptest.Tagged("of-expired", "dump-of=db cluster=c dump=1"),
		backuptest.Tagged("kept", "db cluster=c dump=2"), backuptest.Tagged("of-kept", "dump-of=db cluster=c dump=2"),
		backuptest.Tagged("interrupted", "dump-of=db cluster=c dump=3"),
		backuptest.Tagged("of-another-service", "dump-of=other cluster=c dump=4"), backuptest.Tagged("of-another-cluster", "dump-of=db cluster=d dump=5"),
	}
	owner := transfer.Owner{Cluster: "c", Group: "shop", Service: "db"}
	require.Equal(t, []string{"of-expired", "interrupted"}, retention.UnusedDumps(owner, all, []string{"expired"}))
	require.Len(t, owner.Complete(all), 2, "no dump counts by itself")
}

func TestABackupDeletesOnlyExpiredSnapshotsAndNeverTheLastProvedOne(t *testing.T) {
	r, e, _ := backuptest.NewRepository(t)
	proved := backuptest.SnapshotOf("proved", 1, transfer.TrialTag+transfer.Restored)
	e.Snapshots, e.Expired = append(e.Snapshots, proved), []transfer.Snapshot{proved, e.Snapshots[2]}
	earlier, err := r.Snapshots(t.Context())
	require.NoError(t, err)
	b := &backup{op: r.Op, repo: r, task: withEmptyStore(), shared: dueForExpiry(), earlier: earlier, snapshot: backuptest.SnapshotOf("new", 10, transfer.ByTag+transfer.BySchedule)}
	e.Commands = nil
	require.NoError(t, b.findExpired(t.Context()))
	require.NoError(t, b.forget(t.Context(), true))
	require.Empty(t, e.Commands, "without a policy, all stay")

	b.repo.Settings.Keep = map[string]int{"daily": 3}
	require.NoError(t, b.findExpired(t.Context()))
	require.NoError(t, b.forget(t.Context(), true))
	require.Len(t, e.Commands, 3)
	require.Contains(t, e.Commands[0], "--dry-run")
	require.Equal(t, []string{"forget monday", "prune"}, e.Commands[1:])
}

func TestAnotherApplicationsDumpIsNeverUnused(t *testing.T) {
	all := []transfer.Snapshot{backuptest.Tagged("of-shop", "dump-of=db cluster=c dump=1")}
	require.Empty(t, retention.UnusedDumps(transfer.Owner{Cluster: "c", Group: "blog", Service: "db"}, all, nil))
}

func TestWhichSnapshotsExpire(t *testing.T) {
	for series, more := range map[string]string{"by=schedule": "", "by=deploy": " --keep-within=7d", "state=shrunk": " --keep-within=7d"} {
		options := retention.ForgetOptions(transfer.Owner{Cluster: "a", Group: "shop", Service: "db"}, backuptest.SnapshotOn(0, series), map[string]int{"daily": 7}, 0)
		require.Equal(t, "--group-by=host --host=shop --tag=db,cluster=a,"+series+" --keep-daily=7"+more, strings.Join(options, " "))
	}
	all := []transfer.Snapshot{backuptest.SnapshotOn(1, "trial=restored"), backuptest.SnapshotOn(2, "trial=verified"), backuptest.SnapshotOn(3, "trial=restored", "state=shrunk"), backuptest.SnapshotOn(4, "trial=failed"), backuptest.SnapshotOn(5)}
	require.Equal(t, []string{"1", "4", "5"}, retention.Expendable([]retention.Expiry{{Remove: all}}, all))
	require.Empty(t, retention.Expendable([]retention.Expiry{{Remove: all[:2]}}, all[:2]))
	require.Empty(t, retention.Expendable(nil, append(all, backuptest.SnapshotOn(11))))
	require.Equal(t, []string{"4"}, retention.Expendable(nil, append(all, backuptest.SnapshotOn(12))))
	lacking := []transfer.Snapshot{backuptest.SnapshotOn(1, "state=incomplete"), backuptest.SnapshotOn(6, "state=incomplete"), backuptest.SnapshotOn(9)}
	require.Equal(t, []string{"1"}, retention.Expendable(nil, lacking))
	shrunk := []transfer.Snapshot{all[0], backuptest.SnapshotOn(2, "trial=verified", "state=shrunk")}
	require.Empty(t, retention.Expendable([]retention.Expiry{{Remove: shrunk}}, shrunk))
}

func TestRetentionAppliesToEachSeriesThatHasGrown(t *testing.T) {
	made := []transfer.Snapshot{backuptest.SnapshotOf("old", 1, "by=deploy"), backuptest.SnapshotOf("a", 5, "by=schedule"), backuptest.SnapshotOf("b", 6, "by=schedule"), backuptest.SnapshotOf("failed", 7)}
	since, latest := backuptest.SnapshotOf("", 2).Time, backuptest.SnapshotOf("new", 8, "by=operator")
	require.Equal(t, []transfer.Snapshot{latest, made[2]}, retention.GrownSeries(made, latest, since))
	shrunk := backuptest.SnapshotOf("new", 8, "state=shrunk")
	require.Equal(t, []transfer.Snapshot{shrunk}, retention.GrownSeries(made, shrunk, since))
}
