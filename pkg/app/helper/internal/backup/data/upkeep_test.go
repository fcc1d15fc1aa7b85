package data

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
)

func dueForExpiry() *sharedRepository { return &sharedRepository{upkeep: upkeep{needsExpiry: true}} }

func TestUpkeepComesOnceADay(t *testing.T) {
	for _, every := range []time.Duration{time.Minute, time.Hour, 7 * time.Hour, 24 * time.Hour} {
		began := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
		last, count := began, 0
		for now := began.Add(every); now.Sub(began) <= 7*upkeepInterval; now = now.Add(every) {
			require.LessOrEqual(t, now.Sub(last), upkeepInterval, every)
			if isDue(last, now, now.Add(every)) {
				last = now.Add(time.Second)
				count++
			}
		}
		require.LessOrEqual(t, count, 8, every)
	}
	now := time.Now()
	require.True(t, isDue(now.AddDate(1, 0, 0), now, now), "the clock was a year ahead")
}

func TestWhichUpkeepABackupNeeds(t *testing.T) {
	now := time.Now()
	recent, old := now.Add(-5*time.Hour), now.Add(-25*time.Hour)
	for name, c := range map[string]struct {
		by, failure      string
		checked, expired time.Time
		checks, expires  bool
	}{
		"an ordinary run":                  {transfer.BySchedule, "", recent, recent, false, false},
		"an operator's":                    {transfer.ByOperator, "", recent, recent, false, false},
		"after a day":                      {transfer.ByOperator, "", old, old, true, true},
		"after release 0.7.0":              {transfer.BySchedule, "", time.Time{}, time.Time{}, true, true},
		"another service has found damage": {transfer.BySchedule, "", time.Time{}, recent, true, false},
		"a restore has found damage":       {transfer.BySchedule, errDamaged.Error(), recent, recent, true, false},
		"before an upgrade":                {transfer.ByDeploy, "", now, old, true, false},
		"retention relies on a check":      {transfer.BySchedule, "", recent, old, true, true},
		"another node has just checked":    {transfer.BySchedule, "", now, old, false, true},
	} {
		r, _, _ := newRepository(t)
		r.Schedule = "0 * * * *"
		b := &backup{repository: r, shared: &sharedRepository{}, last: runs.Record{Failure: c.failure, Expired: c.expired}}
		b.shared.Checked = c.checked
		b.planUpkeep(transfer.Backup{By: c.by})
		require.Equal(t, []bool{c.checks, c.expires}, []bool{b.shared.needsCheck, b.shared.needsExpiry}, name)
	}
}

func TestRetentionAppliesToEachSeriesThatHasGrown(t *testing.T) {
	made := []transfer.Snapshot{snapshotOf("old", 1, "by=deploy"), snapshotOf("a", 5, "by=schedule"), snapshotOf("b", 6, "by=schedule"), snapshotOf("failed", 7)}
	since, latest := snapshotOf("", 2).Time, snapshotOf("new", 8, "by=operator")
	require.Equal(t, []transfer.Snapshot{latest, made[2]}, grownSeries(made, latest, since))
	shrunk := snapshotOf("new", 8, "state=shrunk")
	require.Equal(t, []transfer.Snapshot{shrunk}, grownSeries(made, shrunk, since))
}

func TestTheParentIsTheServicesOwn(t *testing.T) {
	r, _, _ := newRepository(t)
	s := snapshotOf("new", 9)
	s.Paths = slices.Sorted(slices.Values(s.Paths))
	otherPaths, ofWeb := snapshotOf("other", 2), snapshotOf("web", 3)
	otherPaths.Paths, ofWeb.Tags[0] = []string{transfer.DumpPath}, "web"
	shared := &sharedRepository{}
	options := func(isSuspect bool, earlier ...transfer.Snapshot) string {
		return strings.Join((&backup{repository: r, shared: shared, earlier: earlier, isSuspect: isSuspect}).optionsFor(s), " ")
	}
	require.Equal(t, "--time 2026-01-09 00:00:00.000000000 --parent same", options(false, snapshotOf("same", 1), otherPaths, ofWeb))
	require.Contains(t, options(false, otherPaths, ofWeb), "--parent other")
	require.Contains(t, options(false, ofWeb), "--force")
	require.Contains(t, options(true, snapshotOf("same", 1)), "--force")
	shared.Serial = 1
	require.Contains(t, options(false, snapshotOf("same", 1)), "--force", "the last check has failed")
}

func TestErrorsOfFilesInJSON(t *testing.T) {
	var said complaints
	said.add(`{"message_type":"error","error":{"message":"lstat /backup/a: no such file or directory"},"during":"archival","item":"/backup/a"}`)
	said.add(`{"message_type":"error","error":{"Op":"lstat","Path":"/backup/a","Err":2},"during":"archival","item":"/backup/a"}`)
	said.add(`{"message_type":"error","error":{"message":"parts of /backup/a not found in the repository index; storing the file again"}}`)
	said.add(`{"message_type":"exit_error","code":3,"message":"Warning: at least one source file could not be read"}`)
	require.NoError(t, said.explain("backup", exitIncomplete))
	said.add(`{"message_type":"error","error":{"message":"read /backup/b: input/output error"},"during":"archival","item":"/backup/b"}`)
	require.ErrorIs(t, said.explain("backup", exitIncomplete), errIncomplete)
	require.ErrorContains(t, said.explain("backup", exitIncomplete), syscall.EIO.Error())
}
