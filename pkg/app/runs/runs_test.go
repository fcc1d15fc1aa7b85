package runs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func at(hour, minute int) time.Time { return time.Date(2026, 12, 1, hour, minute, 0, 0, time.UTC) }

func TestEachTimeRunsOnce(t *testing.T) {
	var r Record
	fire := func(schedule string, now time.Time) (isDue bool) {
		r, isDue = r.Begin(schedule, now)
		r.Running = false
		return isDue
	}
	require.False(t, fire("hourly", at(1, 30)), "a new schedule waits for its first time")
	require.False(t, fire("hourly", at(1, 59)))
	require.True(t, fire("hourly", at(2, 0)))
	require.False(t, fire("hourly", at(2, 1)), "another node has taken the lock")
	require.False(t, fire("hourly", at(1, 58)), "whose clock is behind")
	require.False(t, fire("hourly", at(2, 0)))
	require.True(t, fire("hourly", at(3, 20)), "the node was down")
	require.Zero(t, r.Missed)
	require.True(t, fire("hourly", at(5, 0)))
	require.Equal(t, at(4, 0), r.Missed)
	require.False(t, fire("* * * * *", at(5, 30)), "another schedule")

	require.True(t, fire("* * * * *", at(23, 0)), "a wrong clock")
	require.False(t, fire("* * * * *", at(6, 0)))
	require.True(t, fire("* * * * *", at(6, 1)), "does not end all runs")
}

func TestBackupDeadline(t *testing.T) {
	require.Equal(t, at(24, 0), BackupDeadline("daily", at(0, 0)))
	require.Equal(t, at(48, 0), BackupDeadline("daily", at(23, 59)), "one that begins late has its time too")
	require.Equal(t, at(8, 0), BackupDeadline("hourly", at(1, 1)))
}

func TestProblems(t *testing.T) {
	var r Record
	problem := func(now time.Time) string { return r.Problem("hourly", at(1, 0), now) }
	require.Empty(t, problem(at(1, 1)))
	require.Equal(t, "its timer has not run", problem(at(1, 3)))
	r, _ = r.Begin("hourly", at(1, 3))
	require.Empty(t, problem(at(2, 1)))
	require.Equal(t, "the run of 2026-12-01 02:00 UTC is overdue", problem(at(2, 3)))
	r, _ = r.Begin("hourly", at(2, 4))
	require.Empty(t, problem(at(2, 50)))
	require.Contains(t, problem(at(3, 3)), "because that of 2026-12-01 02:04 UTC has not ended")
	r, _ = r.Begin("hourly", at(4, 0))
	require.Equal(t, "the last run has failed: it was interrupted", problem(at(4, 0)))
	r = r.End("", at(4, 1))
	require.Equal(t, "the run of 2026-12-01 03:00 UTC was missed", problem(at(4, 1)))
	r.Running = false
	r, _ = r.Begin("hourly", at(5, 0))
	require.Empty(t, problem(at(5, 0)))
}

func TestAFailedBackupIsRepeatedTwice(t *testing.T) {
	r := Record{Schedule: "0 2 * * *", Began: at(1, 0)}
	fails := func(now time.Time) (isDue bool) {
		r, isDue = r.BeginBackup(r.Schedule, now)
		r = r.End("no network", now)
		r.Running = false
		return isDue
	}
	require.True(t, fails(at(2, 0)))
	require.False(t, fails(at(2, 1)))
	require.True(t, fails(at(2, 21)))
	require.True(t, fails(at(2, 42)))
	require.False(t, fails(at(3, 3)))
	require.True(t, fails(at(26, 0)))
	require.True(t, fails(at(26, 21)))
	_, isDue := r.End("", at(26, 22)).BeginBackup(r.Schedule, at(26, 42))
	require.False(t, isDue)
}

func TestARunThatWasCalledOffIsDueAgain(t *testing.T) {
	before := Record{Schedule: "hourly", Began: at(1, 0)}
	r, _ := before.Begin("hourly", at(2, 0))
	r, isDue := r.PutBack(before).Begin("hourly", at(2, 1))
	require.True(t, isDue)
	require.Empty(t, r.Problem("hourly", at(1, 0), at(2, 1)))
}
