package save

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// A snapshot in the usual series makes older snapshots expire, so a snapshot in doubt must stay out of it.
func TestWhichSeriesASnapshotJoins(t *testing.T) {
	for _, c := range []struct {
		tables      int
		lack        error
		acceptsSize bool
		want        string
	}{
		{20, nil, false, transfer.ByTag + transfer.BySchedule},
		{0, nil, false, transfer.StateTag + transfer.Shrunk},
		{0, nil, true, transfer.ByTag + transfer.BySchedule},
		{20, errors.New("a volume is left out"), true, transfer.StateTag + transfer.Partial},
	} {
		b := backupOfPostgres(t, c.tables)
		b.earlier, b.capture.lack = []transfer.Snapshot{backuptest.Tagged("full", "db server=Postgres content=0 tables=20")}, c.lack
		require.Equal(t, c.want, b.chooseSeries(transfer.Backup{By: transfer.BySchedule, AcceptsSize: c.acceptsSize}))
		require.Equal(t, c.want == transfer.ByTag+transfer.BySchedule, b.saved.Warning == "", c.want)
	}
}

func TestTheLimitsOfShrinkage(t *testing.T) {
	const full, dumped = "content=1000000", "server=Postgres content=0 dump=1 dumped=1000000"
	files := func(content int64) func(*backup) {
		return func(b *backup) { b.db, b.capture.content = databases{}, content }
	}
	withDump := func(b *backup) { b.taken = takenDump{id: "2", bytes: 1} }
	for name, c := range map[string]struct {
		earlier string // its tags
		path    string // that only the earlier snapshot has
		change  func(*backup)
		want    bool
	}{
		"half is left":                  {full, "", files(500_000), false},
		"less is left":                  {full, "", files(499_999), true},
		"a small loss":                  {fmt.Sprint("content=", policy.MinShrinkage), "", files(1), false},
		"the smallest loss that counts": {fmt.Sprint("content=", policy.MinShrinkage), "", files(0), true},
		"half of the tables":            {"server=Postgres content=0 tables=20", "", func(*backup) {}, false},
		"a deploy has removed a mount":  {full, "/backup/old", files(0), false},
		"a declared backup has less":    {full, "/backup/old", func(b *backup) { b.db, b.repo.Settings.IsInherited = databases{}, false }, true},
		"it had a dump command":         {full, transfer.DumpPath, func(b *backup) { b.db, b.repo.Settings.IsInherited = databases{}, false }, false},
		"both have dumps":               {dumped, "", withDump, true},
		"only the earlier has a dump":   {dumped, "", func(*backup) {}, false},
		"only the new has a dump":       {"server=Postgres " + full, "", func(b *backup) { b.taken = takenDump{id: "2", bytes: 1_000_000} }, true},
		"a server under release 0.7.0":  {"dump=1 bytes=1000000", "", func(*backup) {}, false},
		"it has only dumps":             {"server=Postgres content=0 stored=1000000", "", func(b *backup) { b.db.isOnlyDump, b.db.described.Method = true, database.Pause }, false},
	} {
		b, earlier := backupOfPostgres(t, 10), backuptest.Tagged("", c.earlier)
		if c.path != "" {
			earlier.Paths = []string{c.path}
		}
		c.change(b)
		require.Equal(t, c.want, b.sizes().ShrinkageFrom(earlier) != "", name)
	}
}

func TestTheScheduleDecidesOnADump(t *testing.T) {
	b, scheduled := backupOfPostgres(t, 1), transfer.Backup{By: transfer.BySchedule}
	b.repo.Settings.Schedule = "* * * * *"
	require.True(t, b.isDumpDue(scheduled), "the first backup")
	synctest.Test(t, func(t *testing.T) { // whose clock stands at the beginning of a day
		b.earlier = []transfer.Snapshot{{Time: time.Now(), Group: "shop", Tags: []string{"db", "dump=1"}}}
		require.False(t, b.isDumpDue(scheduled))
		b.repo.Settings.Schedule = "0 0 * * *"
		require.True(t, b.isDumpDue(scheduled), "the only backup of the day")
		b.isHourly = true
		require.False(t, b.isDumpDue(scheduled), "another follows in an hour")
		require.True(t, (&backup{repo: b.repo, isHourly: true}).isDumpDue(scheduled), "the first of those")
		require.True(t, b.isDumpDue(transfer.Backup{By: transfer.ByOperator}))
		b.earlier[0].Time = time.Now().Add(-policy.MaxDumpAge)
		require.True(t, b.isDumpDue(scheduled))
		b.earlier[0].Time, b.repo.Settings.Schedule = time.Now(), "unreadable"
		require.True(t, b.isDumpDue(scheduled))
	})
}
