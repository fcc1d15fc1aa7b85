package data

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/database"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/pause"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// backupOfPostgres has found a server with some tables in /data.
func backupOfPostgres(t *testing.T, tables int) *backup {
	o := &operation{local: project.Local{Root: t.TempDir(), Group: "shop"}}
	b := &backup{repository: &repository{operation: o, Backup: &project.Backup{IsInherited: true}, service: project.Service{Name: "db"}}}
	b.owner = transfer.Owner{Group: "shop", Service: "db"}
	b.described = &database.Server{Method: database.Dump, Description: database.Description{Engine: "Postgres", Dir: "/data", Tables: tables}}
	b.servers, b.description = []*database.Server{b.described}, savedServer{Description: b.described.Description, Target: "/data"}
	b.data = []location{{Mount: transfer.Mount{Target: "/data", Name: "the volume"}, place: spec.Place{Path: "/volume"}}}
	return b
}

func TestWhenADumpIsDue(t *testing.T) {
	noon := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	ago := func(hours time.Duration, tags string) transfer.Snapshot {
		return transfer.Snapshot{Time: noon.Add(-hours * time.Hour), Tags: strings.Fields(tags)}
	}
	dumped, inAnHour := ago(13, "dump=1"), noon.Add(time.Hour)
	require.False(t, isDumpDue([]transfer.Snapshot{dumped, ago(1, "")}, noon, inAnHour))
	require.True(t, isDumpDue([]transfer.Snapshot{dumped}, noon, noon.Add(12*time.Hour)), "the last of the day")
	require.True(t, isDumpDue(nil, noon, inAnHour))
	require.True(t, isDumpDue([]transfer.Snapshot{ago(26, "dump=1"), ago(1, "")}, noon, inAnHour), "the last of yesterday was missed")
	for _, problem := range []string{"state=undumped", "state=shrunk", "trial=failed", "trial=restored used=dump"} {
		require.True(t, isDumpDue([]transfer.Snapshot{dumped, ago(1, problem)}, noon, inAnHour), problem)
	}
	b := backupOfPostgres(t, 1)
	b.Schedule, b.earlier = "* * * * *", []transfer.Snapshot{{Time: time.Now(), Group: "shop", Tags: []string{"db", "dump=1"}}}
	for _, by := range []string{transfer.ByOperator, transfer.ByDeploy} {
		require.True(t, b.isDumpDue(transfer.Backup{By: by}), by)
	}
}

func TestWhichCopyARestoreTriesFirst(t *testing.T) {
	const both = "server=Postgres dump=1"
	filesFirst, dumpFirst := []way{byFilesIfAccountsFit, byDump, byFiles, byDump}, []way{byDump, byFiles, byDump}
	for name, c := range map[string]struct {
		tags   string
		change func(*serverRestore)
		want   []way
	}{
		"the usual":            {both, func(*serverRestore) {}, filesFirst},
		"a copy":               {both, func(r *serverRestore) { r.isForeign = true }, dumpFirst},
		"another image":        {both, func(r *serverRestore) { r.server.Image = "other" }, dumpFirst},
		"another architecture": {both, func(r *serverRestore) { r.server.Architecture = "other" }, dumpFirst},
		"unlogged tables":      {both, func(r *serverRestore) { r.server.Unlogged = []string{"shop.cache"} }, filesFirst},
		"another mount":        {both, func(r *serverRestore) { r.hasMount = false }, []way{byDump}},
		"no dump":              {"server=Postgres", func(r *serverRestore) { r.isForeign = true }, []way{byFiles}},
		"release 0.7.0":        {"dump=1", func(*serverRestore) {}, []way{byDump}},
		"with consent":         {"dump=1", func(r *serverRestore) { r.acceptsGaps = true }, []way{bySalvage}},
		"a salvage comes last": {both, func(r *serverRestore) { r.acceptsGaps, r.isForeign = true, true }, []way{byDump, byFiles, bySalvage}},
	} {
		r := &serverRestore{repository: &repository{}, snapshot: tagged("", c.tags), server: savedServer{Architecture: runtime.GOARCH}, hasMount: true}
		c.change(r)
		ways, _ := r.ways()
		require.Equal(t, c.want, ways, name)
	}
}

func TestAnOlderDumpIsOnlyNamed(t *testing.T) {
	older, latest := tagged("0123456789", "db cluster=c dump=1"), tagged("latest", "db cluster=c server=Postgres")
	latest.Time = older.Time.Add(13 * time.Hour)
	r := &serverRestore{repository: &repository{listed: []transfer.Snapshot{older, latest}}, snapshot: latest}
	require.Regexp(t, `the last dump is 13h0m older, .* --snapshot 01234567 takes it`, r.lastDump())
	r.snapshot = older
	require.Empty(t, r.lastDump())
}

func TestARestoredServerNeedsAllItsTables(t *testing.T) {
	r := &serverRestore{repository: &repository{}, server: savedServer{Description: database.Description{Tables: 3}}}
	require.NoError(t, r.compare(database.Description{Tables: 3}))
	require.NoError(t, r.compare(database.Description{Tables: -1}))
	require.ErrorContains(t, r.compare(database.Description{Tables: 2}), "only 2 of its 3 tables")
}

func TestACopyThatFailsDoesNotCostTheOther(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.taken.failure = errors.New("a page is damaged")
	series := b.chooseSeries(transfer.Backup{By: transfer.BySchedule})
	require.Equal(t, "state=undumped", series, "it displaces no snapshot with a dump")
	require.Contains(t, b.saved.Warning, "a page is damaged")
	require.Contains(t, b.tags(series, ""), "server=Postgres")

	for _, failure := range []error{pause.ErrTooLong, errNoSpace, errors.New("cannot lock the tables")} {
		b = backupOfPostgres(t, 1)
		b.isAlone, b.copies = true, []*stagedCopy{{location: b.data[0], err: failure}}
		uncopied, isOfServer := errors.AsType[uncopiedServer](b.takeCopies(t.Context()))
		require.True(t, isOfServer, failure)
		b.uncopied = uncopied.error
		require.Contains(t, b.doWithoutPause(), failure.Error())
		require.True(t, b.isOnlyDump)
		require.NotContains(t, b.tags("", ""), "server=Postgres")
		require.True(t, b.skipsIn(b.data[0])("base", true))
	}

	b.isOnlyDump, b.described.Method = false, database.Pause
	b.doWithoutPause()
	require.True(t, b.stops, "it has no dump")
}

func TestADumpThatWorksMakesUpForTheFiles(t *testing.T) {
	b := backupOfPostgres(t, 5)
	b.uncopied = errNoSpace
	require.NoError(t, b.withUncopied(nil))
	require.ErrorContains(t, b.withUncopied(errors.New("it is truncated")), "it is truncated; "+errNoSpace.Error())

	require.Equal(t, 5, takenDump{}.limit(5))
	require.Equal(t, 4, takenDump{id: "1", tables: 4}.limit(5), "a table was created after the dump of the first attempt")
}

func TestRelease070FindsTheSizeOfADumpInItsTag(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.bytes, b.content, b.taken = 23_000_000, 8000, takenDump{id: "1", bytes: 50_000}
	s := transfer.Snapshot{Tags: b.tags("", "")}
	s.Summary.Bytes = b.bytes
	require.Equal(t, "58000", s.Tag(transfer.BytesTag))
	require.Equal(t, b.bytes, s.Bytes())
}

func TestLiveFilesOfADatabaseAreInDoubt(t *testing.T) {
	b := backupOfPostgres(t, 1)
	b.Live = true
	b.doWithoutPause()
	require.True(t, b.isOnlyDump)

	b.isOnlyDump, b.described.Method = false, database.Pause
	b.doWithoutPause()
	require.Contains(t, b.doubt, "while they change")
	require.False(t, b.hasServerFiles())
}

func TestWhatCountsAsShrunk(t *testing.T) {
	b := backupOfPostgres(t, 11)
	b.content, b.taken = 40_000, takenDump{id: "2", bytes: 100_000}
	for tags, want := range map[string]string{
		"server=Postgres tables=12 content=40000 dump=1 dumped=110000 bytes=900000000": "",
		"server=Postgres tables=23 content=40000":                                      "23 tables",
		"server=Postgres content=40000 dump=1 dumped=2000000":                          "2.0M",
		"server=Postgres content=2000000":                                              "2.0M",
		"dump=1 bytes=2000000":                                                         "2.0M", // of release 0.7.0
		"content=2000000":                                                              "",     // the service was stopped, so all its files counted
	} {
		require.Equal(t, want, b.shrinkageFrom(tagged("", tags)), tags)
	}
	b.earlier = []transfer.Snapshot{tagged("dumped", "db server=Postgres content=0 dump=1 dumped=2000000"), tagged("later", "db server=Postgres content=0")}
	require.Regexp(t, `first look at .* --snapshot dumped`, b.checkShrinkage())
	b.taken = takenDump{}
	require.Empty(t, b.checkShrinkage(), "it has no dump to compare")
	b.described.Tables = 0
	require.True(t, b.isEmpty())

	b.databases, b.bytes, b.mounts = databases{servers: []*database.Server{{Method: database.SaveFirst}}}, 100, []mount.Mount{{}}
	require.Empty(t, b.shrinkageFrom(tagged("", "redis bytes=2550000")), "Redis has compacted its log")
	b.servers = nil
	require.NotEmpty(t, b.shrinkageFrom(tagged("", "web bytes=2550000")))
}

func TestAJournalIsNoContent(t *testing.T) {
	b, dir := backupOfPostgres(t, 1), t.TempDir()
	fsynctest.Write(t, dir, "app.db=rows deep/photo=x")
	before := b.contentOf(b.data[0], dir)
	fsynctest.Write(t, dir, "app.db-wal=x app.db-journal=x deep/app.duckdb.wal=x deep/wal/0001=x deep/pg_wal/0001=x deep/mysql-bin.000001=x base/1/2=x")
	require.Equal(t, before, b.contentOf(b.data[0], dir))
}

func TestABacklogLetsTheWriterEndBeforeTheReaderBegins(t *testing.T) {
	for seed := range uint64(5) {
		random := rand.NewChaCha8([32]byte{byte(seed)})
		data := make([]byte, rand.New(random).IntN(3*smallBacklog))
		_, _ = random.Read(data) // it never fails
		reader, to := io.Pipe()
		got := make(chan []byte)
		err := throughBacklog(t.Context(), t.TempDir(), false, to, func(_ context.Context, w io.Writer) error {
			for rest := data; len(rest) > 0; {
				count, err := w.Write(rest[:min(len(rest), 1+rand.New(random).IntN(2*backlogChunk))])
				require.NoError(t, err)
				rest = rest[count:]
			}
			go func() {
				all, _ := io.ReadAll(reader) // the comparison fails too
				got <- all
			}()
			return nil
		})
		require.NoError(t, err)
		require.NoError(t, to.Close())
		require.True(t, bytes.Equal(data, <-got), "seed %d", seed)
	}
}

func TestABacklogOnAFullDiskWaitsOnlyIfItMay(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=8m"))
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	const total = 8 * smallBacklog
	write := func(_ context.Context, w io.Writer) error {
		_, err := io.Copy(w, io.LimitReader(rand.NewChaCha8([32]byte{}), total))
		return err
	}
	out := &countingWriter{Writer: io.Discard}
	require.NoError(t, throughBacklog(t.Context(), dir, true, out, write))
	require.EqualValues(t, total, out.bytes)

	reader, stalled := io.Pipe()
	err := throughBacklog(t.Context(), dir, false, stalled, func(ctx context.Context, w io.Writer) error {
		defer func() { _ = reader.Close() }() // it does not fail
		return write(ctx, w)
	})
	require.ErrorIs(t, err, errNoSpace)
}

func TestAServerWithoutDumpsIsMeasuredByItsFiles(t *testing.T) {
	backUp := func(method database.Method, files string) *backup {
		b, dir := backupOfPostgres(t, 1), t.TempDir()
		b.described.Method = method
		fsynctest.Write(t, dir, files)
		b.add(b.data[0], dir)
		return b
	}
	rows := strings.Repeat("x", 1<<20)
	full := transfer.Snapshot{Tags: backUp(database.Pause, "base/1/2="+rows+" pg_wal/1="+rows+rows).tags("", "")}
	require.Empty(t, backUp(database.Pause, "base/1/2="+rows).shrinkageFrom(full), "a checkpoint")
	require.NotEmpty(t, backUp(database.Pause, "base/1/2=x").shrinkageFrom(full))
	require.Empty(t, backUp(database.Dump, "base/1/2=x").shrinkageFrom(full), "its next dump tells a loss from a vacuum")
}

func TestAnAcceptedSizeEndsTheAlarmOfAServerThatHasLostItsDumps(t *testing.T) {
	b := backupOfPostgres(t, 3)
	b.described.Method = database.Pause
	b.earlier = []transfer.Snapshot{tagged("dumped", "db server=Postgres content=0 tables=20 dump=1 dumped=2000000")}
	require.Contains(t, b.checkShrinkage(), "20 tables")
	b.earlier = append(b.earlier, tagged("accepted", "db server=Postgres content=0 tables=3"))
	require.Empty(t, b.checkShrinkage())
}

func TestAProgramThatSavesOnlyAtItsExitIsNotTakenForEmpty(t *testing.T) {
	b := backupOfPostgres(t, 0)
	b.databases = databases{}
	require.Contains(t, b.tags("", ""), "trial=empty")
	b.doubt = "Dragonfly writes its data only when it exits"
	require.False(t, b.isEmpty(), "which would leave it without its warning")
	require.NotContains(t, b.tags("", ""), "trial=empty")
}
