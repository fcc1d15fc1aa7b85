package save

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pause"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/restore"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// backupOfPostgres has found a server with some tables in /data.
func backupOfPostgres(t *testing.T, tables int) *backup {
	o := &operation.Operation{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}}
	b := &backup{op: o, repo: &repository.Repository{Op: o, Settings: &project.Backup{IsInherited: true}, Service: project.Service{Name: "db"}}}
	b.repo.Owner = transfer.Owner{Group: "shop", Service: "db"}
	b.db.described = &database.Server{Method: database.Dump, Description: database.Description{Engine: "Postgres", Dir: "/data", Tables: tables}}
	b.db.servers, b.db.description = []*database.Server{b.db.described}, restore.SavedServer{Description: b.db.described.Description, Target: "/data"}
	b.capture.data = []locate.Location{{Mount: transfer.Mount{Target: "/data", Name: "the volume"}, Place: spec.MountedPlace{Path: "/volume"}}}
	return b
}

func TestWhenADumpIsDue(t *testing.T) {
	noon := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	ago := func(hours time.Duration, tags string) transfer.Snapshot {
		return transfer.Snapshot{Time: noon.Add(-hours * time.Hour), Tags: strings.Fields(tags)}
	}
	dumped, inAnHour := ago(13, "dump=1"), noon.Add(time.Hour)
	require.False(t, policy.IsDumpDue([]transfer.Snapshot{dumped, ago(1, "")}, noon, inAnHour))
	require.True(t, policy.IsDumpDue([]transfer.Snapshot{dumped}, noon, noon.Add(12*time.Hour)), "the last of the day")
	require.True(t, policy.IsDumpDue(nil, noon, inAnHour))
	require.True(t, policy.IsDumpDue([]transfer.Snapshot{ago(26, "dump=1"), ago(1, "")}, noon, inAnHour), "the last of yesterday was missed")
	for _, problem := range []string{"state=undumped", "state=shrunk", "trial=failed", "trial=restored used=dump"} {
		require.True(t, policy.IsDumpDue([]transfer.Snapshot{dumped, ago(1, problem)}, noon, inAnHour), problem)
	}
	b := backupOfPostgres(t, 1)
	b.repo.Settings.Schedule, b.earlier = "* * * * *", []transfer.Snapshot{{Time: time.Now(), Group: "shop", Tags: []string{"db", "dump=1"}}}
	for _, by := range []string{transfer.ByOperator, transfer.ByDeploy} {
		require.True(t, b.isDumpDue(transfer.Backup{By: by}), by)
	}
	ofSettings := transfer.Backup{By: transfer.ByDeploy, SkipsDumps: true}
	require.False(t, b.isDumpDue(ofSettings))
	b.earlier[0].Tags = append(b.earlier[0].Tags, "trial=failed")
	require.True(t, b.isDumpDue(ofSettings), "the files may be of no use")
}

func TestACopyThatFailsDoesNotCostTheOther(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.taken.failure = errors.New("a page is damaged")
	series := b.chooseSeries(transfer.Backup{By: transfer.BySchedule})
	require.Equal(t, "state=undumped", series, "it displaces no snapshot with a dump")
	require.Contains(t, b.saved.Warning, "a page is damaged")
	require.Contains(t, b.tags(series, backupset.ID{}), "server=Postgres")

	for _, failure := range []error{pause.ErrTooLong, diskspace.ErrNoSpace, errors.New("cannot lock the tables")} {
		b = backupOfPostgres(t, 1)
		b.isAlone, b.capture.copies = true, []*stagedCopy{{Location: b.capture.data[0], err: failure}}
		uncopied, isOfServer := errors.AsType[uncopiedServer](b.takeCopies(t.Context()))
		require.True(t, isOfServer, failure)
		b.uncopied = uncopied.error
		require.Contains(t, b.doWithoutPause(), failure.Error())
		require.True(t, b.db.isOnlyDump)
		require.NotContains(t, b.tags("", backupset.ID{}), "server=Postgres")
		require.True(t, b.skipsIn(b.capture.data[0])("base", true))
	}

	b.db.isOnlyDump, b.db.described.Method = false, database.Pause
	b.doWithoutPause()
	require.True(t, b.capture.stops, "it has no dump")
}

func TestADumpThatWorksMakesUpForTheFiles(t *testing.T) {
	b := backupOfPostgres(t, 5)
	b.uncopied = diskspace.ErrNoSpace
	require.NoError(t, b.withUncopied(nil))
	require.ErrorContains(t, b.withUncopied(errors.New("it is truncated")), "it is truncated; "+diskspace.ErrNoSpace.Error())

	require.Equal(t, 5, takenDump{}.limit(5))
	require.Equal(t, 4, takenDump{id: "1", tables: 4}.limit(5), "a table was created after the dump of the first attempt")
}

func TestTheSizeInTheTagCountsTheDump(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.capture.bytes, b.capture.content, b.taken = 23_000_000, 8000, takenDump{id: "1", bytes: 50_000}
	s := transfer.Snapshot{Tags: b.tags("", backupset.ID{})}
	s.Summary.Bytes = b.capture.bytes
	require.Equal(t, "58000", s.Tag(transfer.BytesTag))
	require.Equal(t, b.capture.bytes, s.Bytes())
}

func TestLiveFilesOfADatabaseAreInDoubt(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.repo.Settings.Live = true
	b.doWithoutPause()
	require.True(t, b.db.isOnlyDump)

	b.db.isOnlyDump, b.db.described.Method = false, database.Pause
	b.doWithoutPause()
	require.Contains(t, b.db.doubt, "while they change")
	require.False(t, b.db.hasServerFiles())
}

func TestWhatCountsAsShrunk(t *testing.T) {
	b := backupOfPostgres(t, 11)
	b.capture.content, b.taken = 40_000, takenDump{id: "2", bytes: 100_000}
	for tags, want := range map[string]string{
		"server=Postgres tables=12 content=40000 dump=1 dumped=110000 bytes=900000000": "",
		"server=Postgres tables=23 content=40000":                                      "23 tables",
		"server=Postgres content=40000 dump=1 dumped=2000000":                          "2.0M",
		"server=Postgres content=2000000":                                              "2.0M",
		"dump=1 bytes=2000000":                                                         "2.0M", // of an earlier release
		"content=2000000":                                                              "",     // the service was stopped, so all its files counted
	} {
		require.Equal(t, want, b.sizes().ShrinkageFrom(backuptest.Tagged("", tags)), tags)
	}
	b.earlier = []transfer.Snapshot{backuptest.Tagged("dumped", "db server=Postgres content=0 dump=1 dumped=2000000"), backuptest.Tagged("later", "db server=Postgres content=0")}
	require.Regexp(t, `first look at .* --snapshot dumped`, b.checkShrinkage())
	b.taken = takenDump{}
	require.Empty(t, b.checkShrinkage(), "it has no dump to compare")
	b.db.described.Tables = 0
	require.True(t, b.isEmpty())

	b.db, b.capture.bytes, b.capture.mounts = databases{servers: []*database.Server{{Method: database.SaveFirst}}}, 100, []mount.Mount{{}}
	require.Empty(t, b.sizes().ShrinkageFrom(backuptest.Tagged("", "redis bytes=2550000")), "Redis has compacted its log")
	b.db.servers = nil
	require.NotEmpty(t, b.sizes().ShrinkageFrom(backuptest.Tagged("", "web bytes=2550000")))
}

func TestAJournalIsNoContent(t *testing.T) {
	b, dir := backupOfPostgres(t, 1), t.TempDir()
	fsynctest.Write(t, dir, "app.db=rows deep/photo=x")
	before := b.contentOf(b.capture.data[0], dir)
	fsynctest.Write(t, dir, "app.db-wal=x app.db-journal=x deep/app.duckdb.wal=x deep/wal/0001=x deep/pg_wal/0001=x deep/mysql-bin.000001=x base/1/2=x")
	require.Equal(t, before, b.contentOf(b.capture.data[0], dir))
}

func TestAServerWithoutDumpsIsMeasuredByItsFiles(t *testing.T) {
	backUp := func(method database.Method, files string) *backup {
		b, dir := backupOfPostgres(t, 1), t.TempDir()
		b.db.described.Method = method
		fsynctest.Write(t, dir, files)
		b.add(b.capture.data[0], dir)
		return b
	}
	rows := strings.Repeat("x", 1<<20)
	full := transfer.Snapshot{Tags: backUp(database.Pause, "base/1/2="+rows+" pg_wal/1="+rows+rows).tags("", backupset.ID{})}
	require.Empty(t, backUp(database.Pause, "base/1/2="+rows).sizes().ShrinkageFrom(full), "a checkpoint")
	require.NotEmpty(t, backUp(database.Pause, "base/1/2=x").sizes().ShrinkageFrom(full))
	require.Empty(t, backUp(database.Dump, "base/1/2=x").sizes().ShrinkageFrom(full), "its next dump tells a loss from a vacuum")
}

func TestAnAcceptedSizeEndsTheAlarmOfAServerThatHasLostItsDumps(t *testing.T) {
	b := backupOfPostgres(t, 3)
	b.db.described.Method = database.Pause
	b.earlier = []transfer.Snapshot{backuptest.Tagged("dumped", "db server=Postgres content=0 tables=20 dump=1 dumped=2000000")}
	require.Contains(t, b.checkShrinkage(), "20 tables")
	b.earlier = append(b.earlier, backuptest.Tagged("accepted", "db server=Postgres content=0 tables=3"))
	require.Empty(t, b.checkShrinkage())
}

func TestAProgramThatSavesOnlyAtItsExitIsNotTakenForEmpty(t *testing.T) {
	b := backupOfPostgres(t, 0)
	b.db = databases{}
	require.Contains(t, b.tags("", backupset.ID{}), "trial=empty")
	b.db.doubt = "Dragonfly writes its data only when it exits"
	require.False(t, b.isEmpty(), "which would leave it without its warning")
	require.NotContains(t, b.tags("", backupset.ID{}), "trial=empty")
}
