//go:build full

package database

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

func copyOnce(t *testing.T, source *treecopy.Source, to string) {
	var stream bytes.Buffer
	require.NoError(t, source.Send(t.Context(), &stream, false))
	require.NoError(t, treecopy.Apply(bufio.NewReader(&stream), to))
}

func TestABaseBackupHasTheWritesUpToItsLastPass(t *testing.T) {
	h := serve(t, newPostgres)
	sql := func(statements ...string) string {
		return h.sh(psql + "-c '" + strings.Join(statements, "' -c '") + "'")
	}
	churn := []string{"insert into t select generate_series(1, 30000)", "select pg_switch_wal()", "checkpoint"}
	sql("create table t (n int)", "create table dropped as select 1", "create unlogged table cache as select 1 n")
	sql(`create unlogged table "no; rows" as select 1 n`, `delete from "no; rows"`)
	sql(churn...) // which leaves recycled segments
	sql(churn...)
	s := h.find()
	require.Equal(t, []string{"postgres.cache"}, s.Unlogged)

	b := s.BeginBaseBackup(t.Context())
	require.NotNil(t, b)
	defer b.Close()
	source, copied := treecopy.NewSource(s.Dir), filepath.Join(h.dir, "copy")
	source.LeaveOut(func(name string, _ bool) bool { return b.Skips(name) })
	copyOnce(t, source, copied)
	sql(churn...)
	require.NoError(t, b.End(t.Context()))
	source.Keep(func(name string, _ bool) bool { return b.Keeps(name) })
	sql("drop table dropped", "create table dropped (n int)", "vacuum full t", "vacuum full pg_authid")
	sql(churn...)
	sql(churn...)
	copyOnce(t, source, copied)
	dir, err := os.OpenRoot(copied)
	require.NoError(t, err)
	require.NoError(t, b.Complete(dir))
	require.Equal(t, 3, s.Recount(t.Context()), "one of the four tables is another now")

	current := sql("select pg_walfile_name(pg_current_wal_insert_lsn() + 1)")
	segments, err := filepath.Glob(copied + "/pg_wal/0*")
	require.NoError(t, err)
	require.LessOrEqual(t, filepath.Base(segments[len(segments)-1]), current, "recycled segments are left out")
	restored := serve(t, "cp -a "+copied+" data; "+runPostgres)
	require.Equal(t, "150000\n0", restored.sh(psql+"-c 'select count(*) from t' -c 'select count(*) from pg_replication_slots'"))

	require.NoError(t, dir.Remove(b.first))
	require.ErrorContains(t, b.Complete(dir), "has removed WAL")
	require.NoError(t, dir.Close())
	b.Close()
	require.Eventually(t, func() bool { return sql("select count(*) from pg_replication_slots") == "0" }, startPatience, lockTime/100)
}

func TestPostgresWithoutSlotsTakesNoBaseBackup(t *testing.T) {
	h := serve(t, newPostgres+" -c max_replication_slots=0")
	require.Nil(t, h.find().BeginBaseBackup(t.Context()))
}

func TestALockHoldsOnlyTheTablesWithoutAJournal(t *testing.T) {
	eachMySQL(t, func(t *testing.T, start func() *host, query string) {
		h := start()
		h.sh(query + "'create database wiki; create table wiki.pages (n int)'")
		lock, err := h.find().Lock(t.Context())
		require.NoError(t, err)
		require.Nil(t, lock)

		h.sh(query + "'create table wiki.`an ``index` (n int) engine MyISAM'")
		write := func(table string) error {
			return h.command("sh", "-c", query+"'set lock_wait_timeout = 1; insert into wiki."+table+" values (1)'").Run()
		}
		s := h.find()
		lock, err = s.Lock(t.Context())
		require.NoError(t, err)
		require.NoError(t, write("pages"))
		require.Error(t, write("`an ``index`"))
		require.NoError(t, lock.Release(t.Context()))
		require.NoError(t, write("`an ``index`"))

		lock, err = s.Lock(t.Context())
		require.NoError(t, err)
		h.sh(query + "'insert into wiki.`an ``index` values (2)'") // it waits until the server has ended the lock
		require.ErrorContains(t, lock.Release(t.Context()), "has ended before")

		s.ownsAll = false
		s.checkPause()
		require.Equal(t, Stop, s.Method, "a login that cannot lock them")
	})
}

func TestASalvageLoadsTheRestAndListsTheErrors(t *testing.T) {
	h, other := serve(t, newPostgres), serve(t, newPostgres)
	h.sh(psql + `-c "create function is_short(t text) returns bool immutable language sql as 'select length(t) < 99'" \
		-c "create function is_valid(t text) returns bool immutable language plpgsql as 'begin return is_short(t); end'" \
		-c "create function is_new(n int) returns bool immutable language sql as 'select true'" \
		-c "create table a_lost (n int check (is_new(n)))" -c "insert into a_lost values (1)" \
		-c "create or replace function is_new(n int) returns bool immutable language sql as 'select false'" \
		-c "create table orders (name text check (is_valid(name)))" -c "insert into orders values ('monday')"`)
	var dump bytes.Buffer
	from, to := h.find(), other.find()
	require.NoError(t, from.Dump(t.Context(), &dump, t.Logf))
	l := Loading{Description: from.Description}
	require.Error(t, to.kind.load(t.Context(), to, l, bytes.NewReader(dump.Bytes())))

	var gaps []string
	l.OnGap = func(message string) { gaps = append(gaps, message) }
	require.NoError(t, to.kind.load(t.Context(), to, l, &dump))
	require.Equal(t, "monday", other.sh(psql+"-c 'table orders'"))
	require.Contains(t, strings.Join(gaps, "\n"), "COPY public.a_lost")
}

func TestASalvageRunsNoRowsOfAMissingTable(t *testing.T) {
	h, other := serve(t, newPostgres), serve(t, newPostgres)
	h.sh(psql + `-c "create extension citext" -c "create table a_lost (name citext)" \
		-c "insert into a_lost values ('; create table injected ();'), ('O''Brien')" \
		-c "do 'begin execute (select format(''create table b_wide (%s)'', string_agg(repeat(''c'', 50) || n || '' citext'', '','')) from generate_series(1, 200) n); end'" \
		-c "insert into b_wide values ('\"')" -c "create table orders as select 'monday' as name"`)
	var dump bytes.Buffer
	from, to := h.find(), other.find()
	require.NoError(t, from.Dump(t.Context(), &dump, t.Logf))
	withoutExtension := strings.ReplaceAll(dump.String(), "EXISTS citext", "EXISTS missing")

	var gaps []string
	l := Loading{Description: from.Description, OnGap: func(message string) { gaps = append(gaps, message) }}
	require.NoError(t, to.kind.load(t.Context(), to, l, strings.NewReader(withoutExtension)))
	require.Equal(t, "monday", other.sh(psql+"-c 'table orders'"))
	require.Equal(t, 1, other.find().Tables)
	require.Contains(t, strings.Join(gaps, "\n"), "COPY public.a_lost")
}

func TestALockLeavesNoWriteInABuffer(t *testing.T) {
	eachMySQL(t, func(t *testing.T, start func() *host, query string) {
		h := start()
		h.sh(query + "'create database wiki'")
		kinds := []string{"(n int, key (n)) engine MyISAM delay_key_write 1"}
		if h.find().Engine == "MySQL" { // MariaDB has that engine only as a plugin
			kinds = append(kinds, "(n int) engine ARCHIVE")
		}
		for _, kind := range kinds {
			h.sh(query + "'create table wiki.t " + kind + "; insert into wiki.t values (1), (2), (3)'")
			lock, err := h.find().lockTables(t.Context(), false) // as after a first attempt that a reader has held up
			require.NoError(t, err)
			locked := h.sh("cksum data/wiki/t.*")
			require.NoError(t, lock.Release(t.Context()))
			h.sh(query + "'flush tables'")
			require.Equal(t, h.sh("cksum data/wiki/t.*"), locked, kind)
			h.sh(query + "'drop table wiki.t'")
		}
	})
}

func TestASalvageGoesOnAfterADatabaseThatCannotBeCreated(t *testing.T) {
	h, other := serve(t, newPostgres), serve(t, newPostgres)
	h.sh(psql + `-c "create database archive template template0 locale 'C.UTF-8'" -c "create database shop"`)
	for _, database := range []string{"archive", "shop"} {
		h.sh(psql + database + " -c 'create table t as select 7'")
	}
	var dump bytes.Buffer
	from, to := h.find(), other.find()
	require.NoError(t, from.Dump(t.Context(), &dump, t.Logf))
	withoutLocale := strings.ReplaceAll(dump.String(), "C.UTF-8", "missing")

	var gaps []string
	l := Loading{Description: from.Description, OnGap: func(message string) { gaps = append(gaps, message) }}
	require.NoError(t, to.kind.load(t.Context(), to, l, strings.NewReader(withoutLocale)))
	require.Equal(t, "7", other.sh(psql+"archive -c 'table t'"))
	require.Equal(t, "7", other.sh(psql+"shop -c 'table t'"))
	require.Len(t, gaps, 2, "one error, and its statement")
	require.Contains(t, gaps[1], "CREATE DATABASE archive")
}

func TestABaseBackupHasEachPreparedTransactionOnce(t *testing.T) {
	const option = " -c max_prepared_transactions=3"
	h := serve(t, newPostgres+option)
	prepare := func(name string) {
		h.sh(psql + fmt.Sprintf(`-c "begin; insert into t values ('%s'); prepare transaction '%[1]s'" -c checkpoint`, name))
	}
	h.sh(psql + "-c 'create table t (name text)'")
	prepare("early")
	prepare("finished")
	s := h.find()
	b := s.BeginBaseBackup(t.Context())
	require.NotNil(t, b)
	defer b.Close()
	source, copied := treecopy.NewSource(s.Dir), filepath.Join(h.dir, "copy")
	source.LeaveOut(func(name string, _ bool) bool { return b.Skips(name) })
	copyOnce(t, source, copied)
	require.NoError(t, b.End(t.Context()))
	source.Keep(func(name string, _ bool) bool { return b.Keeps(name) })
	atEnd := h.sh("ls copy/pg_twophase")
	prepare("late")
	h.sh(psql + `-c "commit prepared 'finished'"`)
	copyOnce(t, source, copied)
	dir, err := os.OpenRoot(copied)
	require.NoError(t, err)
	require.NoError(t, b.Complete(dir))
	require.NoError(t, dir.Close())
	require.Equal(t, atEnd, h.sh("ls copy/pg_twophase"), "Postgres 18 does not start with a later file")

	restored := serve(t, "cp -a "+copied+" data; "+runPostgres+option)
	rows := restored.sh(psql + `-c "commit prepared 'early'" -c "commit prepared 'late'" -c 'table t order by name'`)
	require.Equal(t, "early\nfinished\nlate", rows)
}
