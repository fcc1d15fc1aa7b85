//go:build full

package database

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func (h *host) sql(statements ...string) string {
	return h.sh(psql + `-c "` + strings.Join(statements, `" -c "`) + `"`)
}

func (h *host) awaitSQL(want, query string) {
	h.t.Helper()
	for began := time.Now(); h.sql(query) != want && time.Since(began) < time.Minute; {
		time.Sleep(50 * time.Millisecond)
	}
	require.Equal(h.t, want, h.sql(query), query)
}

func TestASubscriptionGoesOnAfterAnUpgrade(t *testing.T) {
	const quickly = " -c wal_retrieve_retry_interval=50ms"
	publisher, old, next := serve(t, newPostgres+" -c wal_level=logical"), serve(t, newPostgres+quickly), serve(t, newPostgres+quickly)
	const table = `create table \"my orders\" (n int)`
	publisher.sql(table, "create publication everything for all tables", `insert into \"my orders\" values (1)`, "select pg_create_physical_replication_slot('standby')")
	old.sh("ln -s " + publisher.dir + " link")
	old.sql(table, "create subscription branch connection 'host="+old.dir+"/link user=postgres' publication everything")
	old.awaitSQL("r", "select srsubstate from pg_subscription_rel")
	publisher.sql(`insert into \"my orders\" values (2)`)
	const rows = `select string_agg(n::text, ' ' order by n) from \"my orders\"`
	old.awaitSQL("1 2", rows)
	require.Equal(t, project.Replication{Slots: []string{"branch", "standby"}}, publisher.find().Replication)
	require.Equal(t, project.Replication{Subscriptions: []string{"branch"}}, old.find().Replication)

	old.sh("rm link") // as in an instance without a network
	publisher.sql("select pg_terminate_backend(pid, 9999) from pg_stat_replication", `insert into \"my orders\" values (3)`)
	from, to := old.find(), next.find()
	subscriptions, err := from.Subscriptions(t.Context(), t.Errorf)
	require.NoError(t, err)
	var dump bytes.Buffer
	require.NoError(t, from.Dump(t.Context(), &dump, t.Logf))
	to.notef = t.Logf
	require.NoError(t, to.kind.load(t.Context(), to, Loading{Subscriptions: subscriptions}, &dump))
	const position = "select remote_lsn from pg_replication_origin_status"
	require.Equal(t, old.sql(position), next.sql(position))

	old.sql("alter subscription branch disable")
	old.sh("ln -s " + publisher.dir + " link")
	publisher.sql(`insert into \"my orders\" values (4)`)
	next.awaitSQL("1 2 3 4", rows)
}

func TestPreparedTransactionsKeepPostgresFromAnUpgrade(t *testing.T) {
	h := serve(t, newPostgres+" -c max_prepared_transactions=1")
	subscriptions, err := h.find().Subscriptions(t.Context(), t.Errorf)
	require.NoError(t, err)
	require.Empty(t, subscriptions)
	require.NoError(t, h.find().CheckPrepared(t.Context()))
	h.sql("begin; create table t (); prepare transaction 'order'")
	require.ErrorContains(t, h.find().CheckPrepared(t.Context()), "prepared transactions")
}

func TestEachRestoreOfPostgresArchivesOnATimelineOfItsOwn(t *testing.T) {
	archive, err := os.MkdirTemp("", "archive") // the server's user cannot enter the test's directory
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(archive)) })
	require.NoError(t, os.Chmod(archive, 0o777))
	archiving := ` -c archive_mode=on -c "archive_command=test ! -f ` + archive + `/%f && cp %p ` + archive + `/%f"`
	write := func(h *host) {
		for range 2 {
			h.sql("insert into t values (1)", "select pg_switch_wal()")
		}
		h.awaitSQL("0", "select count(*) from pg_ls_archive_statusdir() where name like '%.ready'")
	}
	first := serve(t, newPostgres+archiving)
	first.sql("create table t (n int)", "alter system set recovery_target_name = 'left over'")
	write(first)
	s := first.find()
	require.True(t, s.Replication.Archives)
	require.True(t, s.NeedsTimeline)
	first.sh(asPostgres + `pg_basebackup -h "$PWD" -c fast --no-sync -X fetch -D backup`)
	write(first)

	replaced := first
	for _, timeline := range []string{"00000002", "00000003"} {
		first.sh("cp -a backup " + timeline)
		var b Branch
		b.Restored, err = os.OpenRoot(first.dir + "/" + timeline)
		require.NoError(t, err)
		b.Replaced, err = os.OpenRoot(replaced.find().Dir)
		require.NoError(t, err)
		require.NoError(t, b.Begin())
		restored := serve(t, "ln -s "+b.Restored.Name()+" data; "+runPostgres+archiving)
		ready, err := instance{boxd: restored, kind: s.kind, isBranching: true}.await(t.Context())
		require.NoError(t, err)
		require.True(t, ready.isLoggedIn)
		require.NoError(t, b.End())
		require.Equal(t, "2", restored.sql("select count(*) from t"))
		require.Equal(t, timeline, restored.sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)"))
		require.Equal(t, first.sh("cat data/"+autoConf), restored.sh("cat data/"+autoConf))
		write(restored)
		require.FileExists(t, archive+"/"+timeline+".history")
		require.NoError(t, b.Restored.Close())
		require.NoError(t, b.Replaced.Close())
		replaced = restored
	}
	require.False(t, serve(t, newPostgres+archiving+" -c restore_command=true").find().NeedsTimeline, "it would replay that archive too")
}
