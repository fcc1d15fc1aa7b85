package policy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhenATrialIsDue(t *testing.T) {
	earlier := []transfer.Snapshot{backuptest.SnapshotOn(0, "trial=verified"), backuptest.SnapshotOn(5)}
	early := backuptest.SnapshotOn(7)
	early.Time = early.Time.Add(-time.Minute)
	require.True(t, IsTrialDue(nil, backuptest.SnapshotOn(0), 0))
	require.False(t, IsTrialDue(nil, backuptest.SnapshotOn(0), project.NoTrials))
	require.False(t, IsTrialDue(earlier, backuptest.SnapshotOn(6), 0))
	require.True(t, IsTrialDue(earlier, early, 0))
	require.True(t, IsTrialDue(earlier, backuptest.SnapshotOn(6), 48*time.Hour))
	require.True(t, IsTrialDue(earlier, backuptest.SnapshotOn(6, "recipe=other"), 0))
	require.True(t, IsTrialDue(append(earlier, backuptest.SnapshotOn(5, "trial=failed")), backuptest.SnapshotOn(6), 0))
}

func TestUpkeepComesOnceADay(t *testing.T) {
	for _, every := range []time.Duration{time.Minute, time.Hour, 7 * time.Hour, 24 * time.Hour} {
		began := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
		last, count := began, 0
		for now := began.Add(every); now.Sub(began) <= 7*upkeepInterval; now = now.Add(every) {
			require.LessOrEqual(t, now.Sub(last), upkeepInterval, every)
			if IsUpkeepDue(last, now, now.Add(every)) {
				last = now.Add(time.Second)
				count++
			}
		}
		require.LessOrEqual(t, count, 8, every)
	}
	now := time.Now()
	require.True(t, IsUpkeepDue(now.AddDate(1, 0, 0), now, now), "the clock was a year ahead")
}
