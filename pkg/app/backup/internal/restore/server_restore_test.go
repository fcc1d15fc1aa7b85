package restore

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARestoredServerWithoutTablesFails(t *testing.T) {
	quiet := idle()
	r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, server: SavedServer{Description: database.Description{Tables: 3}}}
	require.ErrorContains(t, r.compare(database.Description{}), "only 0 of its 3 tables")
}

func TestWhichCopyARestoreTriesFirst(t *testing.T) {
	const both = "server=Postgres dump=1"
	filesFirst, dumpFirst := []policy.Way{policy.ByFilesIfAccountsFit, policy.ByDump, policy.ByFiles, policy.ByDump}, []policy.Way{policy.ByDump, policy.ByFiles, policy.ByDump}
	for name, c := range map[string]struct {
		tags   string
		change func(*serverRestore)
		want   []policy.Way
	}{
		"the usual":            {both, func(*serverRestore) {}, filesFirst},
		"a copy":               {both, func(r *serverRestore) { r.restorer.isForeign = true }, dumpFirst},
		"another image":        {both, func(r *serverRestore) { r.server.Image = "other" }, dumpFirst},
		"another architecture": {both, func(r *serverRestore) { r.server.Architecture = "other" }, dumpFirst},
		"unlogged tables":      {both, func(r *serverRestore) { r.server.Unlogged = []string{"shop.cache"} }, filesFirst},
		"another mount":        {both, func(r *serverRestore) { r.hasMount = false }, []policy.Way{policy.ByDump}},
		"no dump":              {"server=Postgres", func(r *serverRestore) { r.restorer.isForeign = true }, []policy.Way{policy.ByFiles}},
		"release 0.7.0":        {"dump=1", func(*serverRestore) {}, []policy.Way{policy.ByDump}},
		"with consent":         {"dump=1", func(r *serverRestore) { r.restorer.acceptsGaps = true }, []policy.Way{policy.BySalvage}},
		"a salvage comes last": {both, func(r *serverRestore) { r.restorer.acceptsGaps, r.restorer.isForeign = true, true }, []policy.Way{policy.ByDump, policy.ByFiles, policy.BySalvage}},
	} {
		quiet := idle()
		r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, snapshot: backuptest.Tagged("", c.tags), server: SavedServer{Architecture: runtime.GOARCH}, hasMount: true}
		c.change(r)
		ways, _ := r.copies().Ways()
		require.Equal(t, c.want, ways, name)
	}
}

func TestAnOlderDumpIsOnlyNamed(t *testing.T) {
	older, latest := backuptest.Tagged("0123456789", "db cluster=c dump=1"), backuptest.Tagged("latest", "db cluster=c server=Postgres")
	latest.Time = older.Time.Add(13 * time.Hour)
	quiet := idle()
	r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, snapshot: latest}
	r.restorer.listed = []transfer.Snapshot{older, latest}
	require.Regexp(t, `the last dump is 13h0m older, .* --snapshot 01234567 takes it`, r.lastDump())
	r.snapshot = older
	require.Empty(t, r.lastDump())
}

func TestARestoredServerNeedsAllItsTables(t *testing.T) {
	quiet := idle()
	r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, server: SavedServer{Description: database.Description{Tables: 3}}}
	require.NoError(t, r.compare(database.Description{Tables: 3}))
	require.NoError(t, r.compare(database.Description{Tables: -1}))
	require.ErrorContains(t, r.compare(database.Description{Tables: 2}), "only 2 of its 3 tables")
}

// idle returns a restorer that reaches no engine.
func idle() *restorer {
	return withoutBackups(&operation.Operation{Notef: func(string, ...any) {}}, project.Service{})
}

func TestFilesWithOtherAccountsAreOnlyTheLastResort(t *testing.T) {
	quiet := idle()
	r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, server: SavedServer{Description: database.Description{Variables: "then"}}}
	_, err := r.acceptFiles(policy.ByFilesIfAccountsFit, database.Description{Variables: "now"})
	require.ErrorIs(t, err, errOtherAccounts, "the dump gets the present accounts")
	_, err = r.acceptFiles(policy.ByFilesIfAccountsFit, database.Description{Variables: "then"})
	require.NoError(t, err)
	_, err = r.acceptFiles(policy.ByFiles, database.Description{Variables: "now"})
	require.NoError(t, err, "the dump has failed")
}

func TestAcceptedFilesHaveAllTablesAndSayWhatChangesForClients(t *testing.T) {
	quiet, notes := idle(), ""
	quiet.op.Notef = func(format string, _ ...any) { notes += format }
	r := &serverRestore{op: quiet.op, repo: quiet.repo, restorer: quiet, server: SavedServer{Description: database.Description{Variables: "then", Tables: 3}}}
	notesFor := func(now database.Description) string {
		notes = ""
		_, err := r.acceptFiles(policy.ByFiles, now)
		require.NoError(t, err)
		return notes
	}
	require.Empty(t, notesFor(r.server.Description))
	require.Contains(t, notesFor(database.Description{Variables: "then", Tables: 3, HasNewPassword: true}), "gets the password")
	require.Contains(t, notesFor(database.Description{Variables: "now", Tables: 3}), "a client may not log in")
	_, err := r.acceptFiles(policy.ByFiles, database.Description{Variables: "then", Tables: 2})
	require.ErrorContains(t, err, "only 2 of its 3 tables")
}
