package database

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
)

var (
	postgresEntries = regexp.MustCompile(`^(PG_VERSION|base|global|postmaster\.(pid|opts)|current_logfiles|backup_(label|manifest).*|tablespace_map.*|` +
		`pg_(clog|commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact|xlog))$`)
	grantor = regexp.MustCompile(`(?m) GRANTED BY .+;$`)
	// intricateExtensions need steps of their own around a load, or stay connected to a database that the load drops.
	intricateExtensions = regexp.MustCompile(`timescaledb|citus|pg_cron|pg_net|pglogical`)
)

func postgresOwns(_ Description, name string, _ bool) bool { return postgresEntries.MatchString(name) }

// configuresPostgres takes all that postgresql.conf may name. The rules for logins come after the load, which they could shut out.
func configuresPostgres(name string) bool { return name != "pg_hba.conf" && name != "pg_ident.conf" }

// postgresLogins has the likeliest first, because the server logs each failure.
func postgresLogins(c *container) (logins []login) {
	if password := c.variable("POSTGRESQL_POSTGRES_PASSWORD", "POSTGRES_POSTGRES_PASSWORD", "POSTGRESQL_ADMIN_PASSWORD"); password != "" {
		logins = append(logins, login{user: "postgres", password: password})
	}
	account, password := postgresAccount(c)
	user := account.User
	return append(logins,
		login{user: user, password: password},
		login{user: "postgres", password: password},
		login{user: cmp.Or(c.variable("PGUSER"), user), password: cmp.Or(c.variable("PGPASSWORD"), password)},
		login{user: "supabase_admin", password: password}, // in Supabase's images, postgres is no superuser
	)
}

// postgresCommand overrides the variables with which the container points its clients elsewhere.
func postgresCommand(s *Server, database string, words ...string) command.Command {
	var host, port string
	if len(s.listeners.sockets) > 0 {
		host, port, _ = strings.Cut(s.listeners.sockets[0], "/.s.PGSQL.")
	} else {
		address := dialable(s.listeners.ports[0])
		host, port = address.Addr().String(), strconv.Itoa(int(address.Port()))
	}
	return command.Command{Words: append(words, "--no-password"), Env: []string{
		"PGHOST=" + host, "PGHOSTADDR=", "PGPORT=" + port, "PGSSLMODE=prefer", "PGDATABASE=" + database,
		"PGUSER=" + s.login.user, "PGPASSWORD=" + s.login.password,
		// A load has no standby to wait for, and ends with a clean stop. It gets the settings of a database BEFORE its tables.
		"PGOPTIONS=-c synchronous_commit=off -c statement_timeout=0 -c default_transaction_read_only=off",
	}}
}

// queryPostgres returns the values of all rows.
func queryPostgres(ctx context.Context, s *Server, database, query string) ([]string, error) {
	text, err := s.output(ctx, postgresCommand(s, database, s.client, "-XAtz0", "-c", query))
	return strings.Split(strings.TrimSuffix(text, "\x00"), "\x00"), err
}

func isPostgres9(s *Server) bool {
	return strings.HasPrefix(s.container.read(path.Join(s.Dir, "PG_VERSION")), "9.")
}

func logInToPostgres(ctx context.Context, s *Server) error {
	for _, name := range []string{"standby.signal", "recovery.signal", "recovery.conf"} {
		if s.container.has(path.Join(s.Dir, name)) {
			return obstacle("it is a standby, or in recovery")
		}
	}
	// The last line of this file has the state, since version 10. A connection before "ready" would be logged as FATAL.
	state := strings.Fields(s.container.read(path.Join(s.Dir, "postmaster.pid")))
	if !isPostgres9(s) && !slices.Contains(state, "ready") {
		return errStarting
	}
	return s.tryLogins(postgresLogins(s.container), func() error {
		values, err := queryPostgres(ctx, s, "postgres", "SHOW is_superuser")
		if err == nil && values[0] != "on" {
			return errRefused
		}
		return err
	})
}

const (
	ofUsers       = "!~ '^(pg_|information_schema$)'" // follows the name of a schema
	countOfTables = "SELECT count(*) FROM pg_tables WHERE schemaname " + ofUsers
)

// tablesOfPostgres also sets Unlogged.
func tablesOfPostgres(ctx context.Context, s *Server) (ids []string, err error) {
	const query = "SELECT c.oid, CASE relpersistence WHEN 'u' THEN c.oid::regclass::text END FROM pg_class c " +
		"JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND nspname " + ofUsers
	databases, err := queryPostgres(ctx, s, "postgres", "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND NOT datistemplate")
	if err != nil {
		return nil, err
	}
	s.Unlogged = nil
	for _, database := range databases {
		values, err := queryPostgres(ctx, s, database, query)
		if err != nil {
			return nil, err
		}
		var unlogged []string
		for ; len(values) >= 2; values = values[2:] {
			ids = append(ids, values[0]+" "+database)
			if name := values[1]; name != "" {
				unlogged = append(unlogged, name)
			}
		}
		for _, name := range withRows(ctx, s, database, unlogged) {
			s.Unlogged = append(s.Unlogged, database+"."+name)
		}
	}
	return ids, nil
}

// withRows leaves out the tables that are known to be empty. Postgres has quoted their names.
func withRows(ctx context.Context, s *Server, database string, tables []string) (names []string) {
	if len(tables) == 0 {
		return nil
	}
	query := "SET statement_timeout = '2s'; SELECT 0" // the first value may begin with the response to SET
	for _, name := range tables {
		query += ", EXISTS (SELECT 1 FROM " + name + ")"
	}
	values, err := queryPostgres(ctx, s, database, query)
	if err != nil || len(values) <= len(tables) {
		return tables
	}
	for i, hasRows := range values[len(values)-len(tables):] {
		if hasRows != "f" {
			names = append(names, tables[i])
		}
	}
	return names
}

func surveyPostgres(ctx context.Context, s *Server) error {
	s.Account, _ = postgresAccount(s.container)
	values, err := queryPostgres(ctx, s, "postgres", "SHOW shared_preload_libraries")
	if err != nil {
		return err
	}
	if name := intricateExtensions.FindString(values[0]); name != "" {
		return obstacle("a plain dump may not load with its extension " + name)
	}
	closed, err := queryPostgres(ctx, s, "postgres", "SELECT count(*) FROM pg_database WHERE NOT datallowconn AND datconnlimit <> -2 AND datname <> 'template0'")
	if err != nil {
		return err
	}
	if closed[0] != "0" {
		return obstacle("a dump would lack a database that allows no connections")
	}
	return nil
}

func dumpPostgres(ctx context.Context, s *Server, w io.Writer) error {
	c := postgresCommand(s, "postgres", s.dumper, "--clean", "--if-exists")
	c.Stdout = w
	return s.run(ctx, c)
}

func loadPostgres(ctx context.Context, s *Server, l Loading, dump io.Reader) error {
	role, err := queryPostgres(ctx, s, "postgres", "SELECT quote_ident(current_user)")
	if err != nil {
		return err
	}
	dump, err = sparingRole(dump, role[0], l.IsCopy)
	if err != nil {
		return err
	}
	if l.OnGap != nil {
		err = salvageInPostgres(ctx, s, dump, l.OnGap)
	} else {
		err = runInPostgres(ctx, s, "postgres", dump)
	}
	if err != nil {
		return err
	}
	if err := resumeSubscriptions(ctx, s, l.Subscriptions); err != nil || !l.IsCopy {
		return err
	}
	return adaptPostgres(ctx, s, l.Account)
}

func scriptInPostgres(s *Server, database string, script io.Reader, options ...string) command.Command {
	c := postgresCommand(s, database, append([]string{s.client, "-Xq", "-v", "VERBOSITY=terse"}, options...)...)
	c.Env[len(c.Env)-1] += " -c client_min_messages=warning"
	c.Stdin = script
	return c
}

func runInPostgres(ctx context.Context, s *Server, database string, script io.Reader) error {
	return s.run(ctx, scriptInPostgres(s, database, script, "-v", "ON_ERROR_STOP=1"))
}

// sparingRole edits the header of a dump for the role that loads it. That role can be neither dropped nor created,
// and gets its password at the very end, because psql logs in again for each database. In a copy it keeps its own.
func sparingRole(dump io.Reader, role string, isCopy bool) (io.Reader, error) {
	const mostBytes = 64 << 20
	var header, last bytes.Buffer
	limited := &io.LimitedReader{R: dump, N: mostBytes}
	rest := bufio.NewReader(limited)
	for {
		line, err := rest.ReadString('\n')
		if err != nil {
			return nil, fmt.Errorf("cannot find a database in the dump: %w", err)
		}
		switch {
		case line == "DROP ROLE IF EXISTS "+role+";\n", line == "CREATE ROLE "+role+";\n":
		case strings.HasPrefix(line, "ALTER ROLE "+role+" WITH "):
			if !isCopy {
				last.WriteString(line)
			}
		case strings.HasPrefix(line, "GRANT ") && (isCopy || !strings.Contains(line, " INHERIT ")):
			// Since version 16, a grantor needs the admin option, unless it is the server's first superuser. A dump of
			// such a version, which has INHERIT in each of these lines, grants that option first.
			header.WriteString(grantor.ReplaceAllString(line, ";"))
		default:
			header.WriteString(line)
		}
		if strings.HasPrefix(line, `\connect `) {
			return io.MultiReader(&header, rest, dump, &last), nil
		}
	}
}
