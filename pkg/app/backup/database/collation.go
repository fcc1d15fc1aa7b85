package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	api "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file rebuilds the indexes of Postgres that another collation library has sorted.
//
// Postgres records the version of glibc or ICU, and only warns when it finds another. musl has no version, so a change
// to or from it shows as a version that has come or gone. Each database is treated by itself, in this order:
//
//  1. A query compares the recorded versions with the actual ones, and lists the indexes that depend on those that differ.
//  2. A transaction locks their tables, so that clients wait for right results, and rebuilds them. It also records a version
//     that no library has. So after a failure or a crash, the indexes count as stale with the earlier library too.
//  3. Once all are rebuilt, the actual versions are recorded.

const (
	// serverPatience is how long a container may take to start Postgres, unless the entrypoint of a database's image is seen at work.
	serverPatience = 15 * time.Second
	// indexesAtOnce keeps a transaction's locks within the default size of the server's table of locks.
	indexesAtOnce = 1000
)

var (
	// ErrNotReady says that a container has stopped or is unhealthy, and its Postgres has not accepted connections.
	ErrNotReady = errors.New("its Postgres does not accept connections")
	// ErrNoLogin says that the node has no way to ask a Postgres anything.
	ErrNoLogin = errors.New("cannot log in to its Postgres")
)

// AwaitPostgres logs in to the Postgres of a container that has just started. It returns nil for a container without one,
// and for a standby, whose indexes are those of its primary.
func AwaitPostgres(ctx context.Context, boxd client.APIClient, containerID string) (found *Server, err error) {
	began := time.Now()
	err = engine.Await(ctx, func() (bool, error) {
		c, err := inspect(ctx, boxd, containerID)
		if err != nil {
			return false, err
		}
		if !c.State.Running || c.State.Restarting {
			return false, ErrNotReady
		}
		at := slices.IndexFunc(c.servers, func(s *Server) bool { return s.Engine == "Postgres" })
		if at < 0 {
			return time.Since(began) > serverPatience && !c.isSettingUp(), nil
		}
		s := c.servers[at]
		if c.has(path.Join(s.Dir, "standby.signal")) {
			return true, nil
		}
		mayBeTemporary := s.isTemporary() && time.Since(began) < serverPatience
		err = errStarting
		if !mayBeTemporary && !c.has(path.Join(s.Dir, "recovery.signal")) { // the server deletes that when it has recovered
			err = s.connect(ctx)
		}
		why, isObstacle := errors.AsType[obstacle](err)
		switch {
		case isObstacle:
			return false, fmt.Errorf("%w: %s", ErrNoLogin, why)
		case !errors.Is(err, errStarting):
			found = s
			return true, err
		case c.State.Health != nil && c.State.Health.Status == api.Unhealthy:
			return false, ErrNotReady
		}
		return false, nil
	})
	return found, err
}

// Reindex makes the text indexes of a Postgres fit its collation library. It goes on from an earlier state, and returns how
// many indexes it has rebuilt, and those that it could not. It may be repeated after any failure.
func (s *Server) Reindex(ctx context.Context, earlier project.Indexes) (rebuilt int, broken []project.Index, err error) {
	// The databases that clients are likely to use come first.
	const query = "SELECT current_setting('server_version_num'), datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 " +
		"ORDER BY datistemplate, datname = 'postgres', datname"
	values, err := queryPostgres(ctx, s, "postgres", query)
	if err != nil {
		return 0, nil, fmt.Errorf("cannot list the databases: %w", err)
	}
	var failures []error
	for row := range slices.Chunk(values, 2) {
		version, err := strconv.Atoi(row[0])
		if err != nil || len(row) < 2 {
			return 0, nil, errors.New("cannot read the list of the databases")
		}
		d := collated{server: s, name: row[1], major: version / 10000, hasChanged: earlier.HasChanged}
		count, left, err := d.reindex(ctx, earlier.Broken)
		rebuilt, broken = rebuilt+count, append(broken, left...)
		if err != nil {
			failures = append(failures, fmt.Errorf("cannot check the database %q: %w", d.name, err))
		}
	}
	return rebuilt, broken, cmp.Or(failures...)
}

// collated is one database of a Postgres.
type collated struct {
	server     *Server
	name       string
	major      int
	hasChanged bool // see project.Indexes
}

func (d collated) reindex(ctx context.Context, earlier []project.Index) (rebuilt int, broken []project.Index, err error) {
	isStale, indexes, err := d.survey(ctx)
	if err != nil {
		return 0, nil, err
	}
	if len(earlier) > 0 { // the others are rebuilt
		indexes = slices.DeleteFunc(slices.Clone(earlier), func(i project.Index) bool { return i.Database != d.name })
	}
	if !isStale && len(indexes) == 0 {
		return 0, nil, nil
	}
	for batch := range slices.Chunk(indexes, indexesAtOnce) {
		failed, err := d.rebuild(ctx, batch)
		if err != nil {
			return 0, nil, err
		}
		for _, index := range failed { // alone, it meets no deadlock and needs less space
			again := []project.Index{index}
			if !index.HasDuplicates() {
				again, err = d.rebuild(ctx, again)
			}
			if err != nil {
				return 0, nil, err
			}
			broken = append(broken, again...)
		}
	}
	if len(broken) == 0 {
		_, err = d.run(ctx, d.recordActualVersions())
	}
	return len(indexes) - len(broken), broken, err
}

// run returns the values that a script selects. No function or event trigger of the database's owner takes part.
func (d collated) run(ctx context.Context, script string) ([]string, error) {
	const settings = "SET client_min_messages = error; SET search_path = pg_catalog; SET session_replication_role = replica;\n"
	input := strings.NewReader(settings + script)
	text, err := d.server.output(ctx, scriptInPostgres(d.server, d.name, input, "-Atz0", "-v", "ON_ERROR_STOP=1"))
	return strings.Split(strings.TrimSuffix(text, "\x00"), "\x00"), err
}

// differs is a condition for a row of pg_collation.
func (d collated) differs() string {
	if d.major < 10 {
		return "false"
	}
	return "collprovider <> 'd' AND collversion IS DISTINCT FROM pg_collation_actual_version(pg_collation.oid)"
}

// defaultDiffers is the condition that the database's own collation is stale.
func (d collated) defaultDiffers() string {
	const (
		ofDatabase = "(SELECT %s FROM pg_database WHERE datname = current_database())"
		ofLibc     = "EXISTS (SELECT 1 FROM pg_collation WHERE collprovider = 'c' AND %s)"
	)
	usesLibc := fmt.Sprintf(ofDatabase, "datcollate NOT IN ('C', 'POSIX')")
	switch {
	case d.major >= 15:
		return fmt.Sprintf(ofDatabase, "datcollversion IS DISTINCT FROM pg_database_collation_actual_version(oid)")
	case d.major >= 13:
		// Only named collations have versions, and initdb creates none with musl. Unlike glibc, musl sorts by code points.
		hasLeftMusl := "'a'::text < 'B' AND NOT " + fmt.Sprintf(ofLibc, "collversion IS NOT NULL")
		return fmt.Sprintf("%s AND (%s OR %s)", usesLibc, fmt.Sprintf(ofLibc, d.differs()), hasLeftMusl)
	}
	return fmt.Sprint(usesLibc, " AND ", d.hasChanged)
}

// survey reports whether any recorded version is stale, and returns the indexes that may depend on one.
func (d collated) survey(ctx context.Context) (isStale bool, indexes []project.Index, err error) {
	// An expression may compare text without returning any, and so may the comparison of jsonb and of composite values.
	const script = `
WITH stale AS (
	SELECT oid, collname = 'default' AS is_default FROM pg_collation WHERE CASE collname WHEN 'default' THEN %s ELSE %s END
)
SELECT 0::oid, '' WHERE EXISTS (SELECT 1 FROM stale)
UNION ALL
SELECT indexrelid, indexrelid::regclass::text FROM pg_index JOIN pg_class c ON c.oid = indexrelid
WHERE indexrelid >= 16384 AND indisvalid AND relkind = 'i' AND relpersistence <> 't' AND (
	indcollation::oid[] && ARRAY(SELECT oid FROM stale)
	OR EXISTS (SELECT 1 FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = indexrelid
		AND refclassid = 'pg_collation'::regclass AND refobjid IN (SELECT oid FROM stale))
	OR (indexprs IS NOT NULL OR indpred IS NOT NULL) AND EXISTS (SELECT 1 FROM stale WHERE is_default OR oid IN (
		SELECT attcollation FROM pg_attribute WHERE attrelid = indrelid))
	OR EXISTS (SELECT 1 FROM stale WHERE is_default) AND EXISTS (SELECT 1 FROM pg_opclass o JOIN pg_am am ON am.oid = opcmethod
		WHERE o.oid = ANY (indclass::oid[]) AND amname = 'btree' AND opcintype::regtype::text IN ('jsonb', 'record'))
) ORDER BY 1;`
	values, err := d.run(ctx, fmt.Sprintf(script, d.defaultDiffers(), d.differs()))
	if err != nil || len(values) < 2 {
		return false, nil, err
	}
	for row := range slices.Chunk(values[2:], 2) {
		oid, err := strconv.ParseUint(row[0], 10, 32)
		if err != nil || len(row) < 2 {
			return false, nil, errors.New("cannot read the list of its indexes")
		}
		indexes = append(indexes, project.Index{Database: d.name, OID: uint32(oid), Name: row[1]})
	}
	return true, indexes, nil
}

// rebuild returns the indexes that have failed. One that no longer exists needs nothing.
func (d collated) rebuild(ctx context.Context, indexes []project.Index) (failed []project.Index, err error) {
	// A table that cannot be locked, such as a materialized view, is left to the lock that REINDEX takes.
	// The functions of an index get the search path that they have for clients.
	const script = `
BEGIN;
SET lock_timeout = '10s';
%s
DO $$
DECLARE
	step record;
	failed text := '';
BEGIN
	FOR step IN
		SELECT 0::oid AS id, 'LOCK TABLE ONLY ' || indrelid::regclass::text AS statement FROM pg_index WHERE indexrelid IN (%[2]s)
		UNION SELECT indexrelid, 'REINDEX INDEX ' || indexrelid::regclass::text FROM pg_index WHERE indexrelid IN (%[2]s)
		ORDER BY 1, 2
	LOOP
		BEGIN
			RESET search_path;
			EXECUTE step.statement;
			SET search_path = pg_catalog;
		EXCEPTION WHEN OTHERS THEN
			failed := failed || step.id::text || ':' || SQLSTATE || ' ';
		END;
	END LOOP;
	PERFORM set_config('corebox.failed', failed, false);
END $$;
COMMIT;
SHOW corebox.failed;`
	oids := lists.Map(indexes, func(index project.Index) string { return fmt.Sprint(index.OID) })
	values, err := d.run(ctx, fmt.Sprintf(script, d.recordMixedVersions(), strings.Join(oids, ", ")))
	if err != nil {
		return nil, err
	}
	for failure := range strings.FieldsSeq(values[0]) {
		oid, state, _ := strings.Cut(failure, ":")
		if at := slices.Index(oids, oid); at >= 0 {
			index := indexes[at]
			index.State = state
			failed = append(failed, index)
		}
	}
	return failed, nil
}

// The versions are written to the catalogs, because REFRESH VERSION refuses a change to or from musl.

func (d collated) recordMixedVersions() (script string) {
	if d.major >= 10 { // Postgres refuses to use a collation that has a recorded version and no actual one
		const isUnusable = "pg_collation_actual_version(oid) IS NULL AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)"
		script = "UPDATE pg_collation SET collversion = CASE WHEN " + isUnusable + " THEN NULL ELSE 'mixed' END WHERE " + d.differs() + ";\n"
	}
	if d.major >= 15 {
		script += "UPDATE pg_database SET datcollversion = 'mixed' WHERE datname = current_database() AND " + d.defaultDiffers() + ";\n"
	}
	return script
}

func (d collated) recordActualVersions() (script string) {
	if d.major >= 10 {
		script = "UPDATE pg_collation SET collversion = pg_collation_actual_version(oid) WHERE " + d.differs() + ";\n"
	}
	switch {
	case d.major >= 15:
		script += "UPDATE pg_database SET datcollversion = pg_database_collation_actual_version(oid) WHERE datname = current_database();\n"
	case d.major >= 13: // see defaultDiffers
		script += "SELECT pg_import_system_collations('pg_catalog') WHERE " + d.defaultDiffers() + ";\n"
	}
	return script
}
