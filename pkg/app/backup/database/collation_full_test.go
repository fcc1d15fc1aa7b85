//go:build full

package database

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A sorting is a real Postgres whose records the test edits, as if another library had made its indexes.
// TestPostgresGetsAnotherCollationLibrary in scripts/e2e/application changes the library itself.
type sorting struct {
	*host
	major int
}

const sortingSchema = `
CREATE TABLE t (id int PRIMARY KEY, word text UNIQUE, raw text COLLATE "C", wort text COLLATE german, doc jsonb);
CREATE INDEX by_raw ON t (raw);
CREATE INDEX "by wort" ON t (wort);
CREATE INDEX by_doc ON t (doc);
CREATE INDEX early ON t (id) WHERE word < 'm';
CREATE FUNCTION inner_length(text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT length(lower($1))';
CREATE INDEX by_length ON t (inner_length(word));
CREATE TABLE parts (word text) PARTITION BY HASH (word);
CREATE TABLE part PARTITION OF parts FOR VALUES WITH (modulus 1, remainder 0);
CREATE INDEX ON parts (word);
CREATE MATERIALIZED VIEW words AS SELECT word FROM t;
CREATE INDEX ON words (word);
INSERT INTO t VALUES (1, 'a', 'a', 'a', '"a"'), (2, 'B', 'B', 'B', '"B"');`

// eachSorting has a database with a locale of glibc: in a version that records that library for it, and in one that does not.
func eachSorting(t *testing.T, test func(t *testing.T, s sorting)) {
	for major, packages := range map[int]string{14: "postgresql=14", 17: "postgresql=17+icu=78"} {
		t.Run(fmt.Sprint(major), func(t *testing.T) {
			// The server's user cannot reach the packages in root's home.
			const setUp = `mkdir locales; localedef -i en_US -f UTF-8 locales/en_US.utf8; export LOCPATH=$PWD/locales
				PATH=$(echo "$PATH" | sed -E 's|/usr/lib/postgresql/[^:]*:||g')
				run="setpriv --reuid postgres --regid postgres --clear-groups --securebits +no_setuid_fixup --inh-caps +dac_read_search --ambient-caps +dac_read_search"
				$run initdb --no-sync --wal-segsize 1 --locale en_US.utf8 data
				exec $run postgres -D data -k "$PWD" -c listen_addresses= -c fsync=off`
			s := sorting{serve(t, setUp, packages), major}
			s.sql("CREATE COLLATION IF NOT EXISTS pg_catalog.\"en_US\" (locale = 'en_US.utf8')") // initdb does not look into LOCPATH
			if major >= 15 {
				s.sql("CREATE COLLATION german (provider = icu, locale = 'de')")
			} else { // that build has no ICU
				s.sql(`CREATE COLLATION german FROM "C"`)
			}
			s.sql(sortingSchema)
			require.Contains(t, s.sql("SHOW server_version"), fmt.Sprint(major, "."))
			require.Equal(t, "t", s.sql("SELECT 'a'::text < 'B'"))
			test(t, s)
		})
	}
}

func (s sorting) sql(statements string) string {
	var messages strings.Builder
	client := s.command("sh", "-c", psql+`-c "$0"`, statements)
	client.Stderr = &messages
	output, err := client.Output()
	require.NoError(s.t, err, messages.String())
	return strings.TrimSpace(string(output))
}

// setLibc takes the version as SQL.
func (s sorting) setLibc(version string) {
	s.sql("UPDATE pg_collation SET collversion = " + version + " WHERE collprovider = 'c' AND collversion IS NOT NULL")
	if s.major >= 15 {
		s.sql("UPDATE pg_database SET datcollversion = " + version + " WHERE datname = 'postgres'")
	}
}

// reindex returns the names of the indexes that have got new files.
func (s sorting) reindex(earlier ...project.Index) (rebuilt []string, broken []project.Index) {
	const files = "SELECT relname || '/' || relfilenode FROM pg_class WHERE relkind = 'i' ORDER BY relname"
	before := strings.Split(s.sql(files), "\n")
	server, err := AwaitPostgres(s.t.Context(), s.host, "")
	require.NoError(s.t, err)
	server.notef = s.t.Logf
	count, broken, err := server.Reindex(s.t.Context(), project.Indexes{HasChanged: true, Broken: earlier})
	require.NoError(s.t, err)
	for file := range strings.SplitSeq(s.sql(files), "\n") {
		if name, _, _ := strings.Cut(file, "/"); !slices.Contains(before, file) {
			rebuilt = append(rebuilt, name)
		}
	}
	require.Len(s.t, rebuilt, count)
	return rebuilt, broken
}

func (s sorting) mustRebuild(want ...string) {
	s.t.Helper()
	rebuilt, broken := s.reindex()
	require.Empty(s.t, broken)
	require.ElementsMatch(s.t, want, rebuilt)
}

var ofLibc = []string{"t_word_key", "by_doc", "early", "by_length", "part_word_idx", "words_word_idx"}

func TestOnlyTheIndexesOfAChangedLibraryAreRebuilt(t *testing.T) {
	eachSorting(t, func(_ *testing.T, s sorting) {
		s.mustRebuild()
		for _, earlier := range []string{"'2.17'", "NULL"} { // an older glibc, and musl
			s.setLibc(earlier)
			s.mustRebuild(ofLibc...)
			s.mustRebuild()
		}
		if s.major >= 15 {
			s.sql("UPDATE pg_collation SET collversion = '1' WHERE collprovider = 'i'")
			s.mustRebuild("by wort", "early", "by_length")
			s.mustRebuild()
		}
	})
}

func TestAnIndexWithDuplicatesStaysBrokenUntilTheyAreGone(t *testing.T) {
	eachSorting(t, func(t *testing.T, s sorting) {
		const unique = "UPDATE pg_index SET indisunique = %t WHERE indexrelid = 't_word_key'::regclass"
		s.sql(fmt.Sprintf(unique, false))
		s.sql("INSERT INTO t (id, word) VALUES (3, 'a')")
		s.sql(fmt.Sprintf(unique, true))
		s.setLibc("'2.17'")

		rebuilt, broken := s.reindex()
		require.ElementsMatch(t, ofLibc[1:], rebuilt)
		require.Len(t, broken, 1)
		require.Equal(t, "public.t_word_key", broken[0].Name)
		require.True(t, broken[0].HasDuplicates())
		require.Equal(t, "mixed", s.sql(`SELECT collversion FROM pg_collation WHERE collname = 'en_US'`), "or the earlier library would pass")

		rebuilt, broken = s.reindex(broken...)
		require.Empty(t, rebuilt)
		require.Len(t, broken, 1)

		s.sql("DELETE FROM t WHERE id = 3")
		rebuilt, broken = s.reindex(broken...)
		require.Equal(t, ofLibc[:1], rebuilt)
		require.Empty(t, broken)
		s.mustRebuild()
	})
}

// The database has a locale without a version, as each has with musl.
func TestAVersionThatHasGoneIsAChange(t *testing.T) {
	s := sorting{serve(t, asPostgres+"initdb --no-sync --wal-segsize 1 --locale C.utf8 data; "+runPostgres), 15}
	s.sql("CREATE COLLATION named (locale = 'C.utf8'); CREATE TABLE t (a text PRIMARY KEY, b text COLLATE named UNIQUE); INSERT INTO t VALUES ('a', 'a'), ('b', 'b')")
	s.mustRebuild()
	s.sql("UPDATE pg_collation SET collversion = '2.36' WHERE collname = 'named'; UPDATE pg_database SET datcollversion = '2.36' WHERE datallowconn")
	s.mustRebuild("t_pkey", "t_b_key")
	s.mustRebuild()
	s.sql("CREATE DATABASE of_template1")
}
