package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file is for MariaDB too.

var (
	mysqlFiles = regexp.MustCompile(`^(ibdata\d+|ibtmp\d+|ib_logfile\d+|ib_buffer_pool|undo_?\d+|.*\.(ibd|ibu|dblwr|pid|sock|sock\.lock)|aria_log.*|` +
		`ddl_recovery.*\.log|tc\.log|multi-master\.info|auto\.cnf|mysql_upgrade_history|.*(bin|bin-?log)\.(\d{6,}(\.idx)?|index|state))$`)
	// accountFiles go with the database "mysql": they have the password of one of its accounts, and the version of its tables.
	accountFiles = []string{".my-healthcheck.cnf", "mysql_upgrade_info", "mariadb_upgrade_info"}
	// internalDirs are the directories of the server and its storage engines.
	internalDirs = regexp.MustCompile(`^(mysql|sys|performance_schema|#innodb_.*|[#.]rocksdb)$`)
	tableFiles   = regexp.MustCompile(`^db\.opt$|\.(frm|ibd|sdi)$`)
	grantOfAll   = regexp.MustCompile("(?m)^GRANT ALL PRIVILEGES ON [`\"](.+)[`\"]\\.\\* TO ")
	grantOfSuper = regexp.MustCompile(`(?m)^GRANT (ALL PRIVILEGES|SELECT, .*\bSUPER\b.*) ON \*\.\* TO `)
)

// systemSchemas must be compared with a BINARY name. MariaDB would otherwise take a user's database "Sys" for a system schema.
const systemSchemas = "('mysql', 'sys', 'performance_schema', 'information_schema')"

func mysqlOwns(d Description, name string, isDir bool) bool {
	if isDir {
		return !slices.Contains(d.OtherDirs, name)
	}
	return mysqlFiles.MatchString(name) || d.NeedsInitScripts && slices.Contains(accountFiles, name)
}

func mysqlLogins(c *container) (logins []login) {
	for _, name := range []string{"MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"} {
		if password := c.variable(name); password != "" {
			logins = append(logins, login{user: cmp.Or(c.variable("MARIADB_ROOT_USER", "MYSQL_ROOT_USER"), "root"), password: password})
		}
	}
	logins = append(logins, login{user: "root", asRoot: true}) // without a password, or by the socket's peer
	if password := c.variable("MYSQL_PWD"); password != "" {
		logins = append(logins, login{user: "root", password: password})
	}
	if account, password := mysqlAccount(c); account.User != "" {
		logins = append(logins, login{user: account.User, password: password})
	}
	return logins
}

// mysqlSocket leaves out the socket of the X protocol. It returns "" if there is no other socket.
func mysqlSocket(s *Server) string {
	return lists.First(s.listeners.sockets, func(socket string) bool { return !strings.Contains(path.Base(socket), "mysqlx") })
}

func mysqlCommand(s *Server, program string, args ...string) command.Command {
	words := []string{
		program, "--no-defaults", "--protocol=socket", "--host=localhost", "--socket=" + mysqlSocket(s), "--user=" + s.login.user,
		"--default-character-set=utf8mb4", "--max-allowed-packet=1G",
	}
	return command.Command{Words: append(words, args...), Env: []string{"MYSQL_PWD=" + s.login.password}}
}

// queryMySQL returns a line for each row.
func queryMySQL(ctx context.Context, s *Server, query string) (string, error) {
	return s.output(ctx, mysqlCommand(s, s.client, "--batch", "--raw", "--skip-column-names", "--execute="+query))
}

// logInToMySQL sets NeedsInitScripts if it has only the application's account.
func logInToMySQL(ctx context.Context, s *Server) error {
	if mysqlSocket(s) == "" {
		return errStarting
	}
	return s.tryLogins(mysqlLogins(s.container), func() error {
		grants, err := queryMySQL(ctx, s, "SHOW GRANTS")
		s.NeedsInitScripts = err == nil && !grantOfSuper.MatchString(grants)
		return err
	})
}

// listDatabases returns the users' databases. MariaDB also lists directories whose names no database can have.
func listDatabases(ctx context.Context, s *Server) ([]string, error) {
	text, err := queryMySQL(ctx, s, "SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT LIKE '#mysql50#%' AND BINARY schema_name NOT IN "+systemSchemas+allRows)
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), err
}

// usersTables selects the tables that are neither views nor the server's own.
const usersTables = "FROM information_schema.tables WHERE table_type <> 'VIEW' AND BINARY table_schema NOT IN " + systemSchemas

// allRows ends a query that the server's sql_select_limit must not cut short.
const allRows = " LIMIT 18446744073709551615"

func tablesOfMySQL(ctx context.Context, s *Server) ([]string, error) {
	text, err := queryMySQL(ctx, s, "SELECT HEX(CONCAT_WS(' ', table_schema, table_name, create_time)) "+usersTables+allRows)
	return strings.Fields(text), err
}

func surveyMySQL(ctx context.Context, s *Server) (err error) {
	s.Account, _ = mysqlAccount(s.container)
	s.databases, err = listDatabases(ctx, s)
	if err != nil {
		return err
	}
	if err := checkOwnership(ctx, s); err != nil {
		return err
	}
	text, err := queryMySQL(ctx, s, `SELECT COALESCE(SUM(engine <> 'InnoDB'), 0),
		COALESCE(SUM(table_type = 'SYSTEM VERSIONED' OR create_options LIKE '%ENCRYPTION=_Y%'), 0), @@sql_select_limit < 18446744073709551615 `+usersTables)
	if err != nil {
		return err
	}
	var withoutTransactions, intricate int
	var limitsRows bool
	if _, err := fmt.Sscan(text, &withoutTransactions, &intricate, &limitsRows); err != nil {
		return errors.New("cannot count the tables")
	}
	s.hasTableLocks = withoutTransactions > 0
	if intricate > 0 {
		return obstacle("a dump would not restore its encrypted or system-versioned tables")
	}
	if limitsRows {
		return obstacle("its sql_select_limit would cut a dump short")
	}
	if s.Replication.IsReplica {
		return obstacle("it is a replica, and a dump lacks its position")
	}
	if s.NeedsInitScripts {
		s.dumpOptions = []string{"--routines", "--events"}
		return checkDefiners(ctx, s)
	}
	findDumpOptions(ctx, s)
	return nil
}

// findDumpOptions leaves out what the server cannot list, as with the system tables of an earlier version.
// The dump has those tables themselves, in the database "mysql".
func findDumpOptions(ctx context.Context, s *Server) {
	s.dumpOptions = nil
	for _, o := range []struct{ option, probe string }{{"--routines", "SHOW FUNCTION STATUS WHERE Db = 'mysql'"}, {"--events", "SHOW EVENTS FROM mysql"}} {
		_, err := queryMySQL(ctx, s, o.probe)
		if s.Engine == "MySQL" || !errors.Is(err, command.ErrExited) { // MySQL has them in its data dictionary
			s.dumpOptions = append(s.dumpOptions, o.option)
		}
	}
}

// sortDirs sets OtherDirs, and counts the directories of the users' databases. An empty database may have an empty directory.
func sortDirs(s *Server) (databaseDirs int, err error) {
	entries, err := s.container.list(s.Dir)
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		name := entry.Name()
		if !entry.IsDir() || internalDirs.MatchString(name) {
			continue
		}
		files, err := s.container.list(path.Join(s.Dir, name))
		if err != nil {
			return 0, err
		}
		hasTables := slices.ContainsFunc(files, func(f fs.DirEntry) bool { return tableFiles.MatchString(f.Name()) })
		hasValidName := !strings.ContainsAny(name, ".+- ") // the server encodes these characters
		if hasValidName && (hasTables || len(files) == 0) {
			databaseDirs++
		} else {
			s.OtherDirs = append(s.OtherDirs, name)
		}
	}
	return databaseDirs, nil
}

const noRoot = "root's password is not in the container's variables"

// checkOwnership sets ownsAll. It returns an obstacle unless the login can dump all databases.
func checkOwnership(ctx context.Context, s *Server) error {
	databaseDirs, err := sortDirs(s)
	if err != nil {
		return err
	}
	grants, err := queryMySQL(ctx, s, "SHOW GRANTS")
	if err != nil {
		return err
	}
	lacksOne := slices.ContainsFunc(s.databases, func(name string) bool { return !grantsAll(grants, name) })
	seesAll := len(s.databases) >= max(1, databaseDirs)
	s.ownsAll = !s.NeedsInitScripts || seesAll && !lacksOne
	if !s.ownsAll {
		return obstacle(noRoot + ", and the application's account does not own all databases")
	}
	return nil
}

// checkDefiners returns an obstacle unless the application's account can load its dump again.
func checkDefiners(ctx context.Context, s *Server) error {
	definers, err := queryMySQL(ctx, s, `SELECT COUNT(*) FROM (
		SELECT definer, table_schema AS db FROM information_schema.views UNION ALL SELECT definer, trigger_schema FROM information_schema.triggers UNION ALL
		SELECT definer, routine_schema FROM information_schema.routines UNION ALL SELECT definer, event_schema FROM information_schema.events
		) AS objects WHERE BINARY definer <> BINARY CURRENT_USER() AND BINARY db NOT IN `+systemSchemas)
	if err != nil {
		return err
	}
	if definers != "0" {
		return obstacle(noRoot + ", and another account has defined views, triggers, routines or events")
	}
	s.Why = noRoot + ", so the dump lacks the accounts"
	return nil
}

// grantsAll reports whether the output of SHOW GRANTS has all privileges on a database. A grant names a pattern of LIKE.
func grantsAll(grants, database string) bool {
	toGlob := strings.NewReplacer(`\_`, "_", `\%`, "%", "_", "?", "%", "*", "*", `\*`, "?", `\?`, "[", `\[`)
	return slices.ContainsFunc(grantOfAll.FindAllStringSubmatch(grants, -1), func(grant []string) bool {
		matches, _ := path.Match(toGlob.Replace(grant[1]), database) // a bad pattern matches nothing
		return matches
	})
}

func dumpMySQL(ctx context.Context, s *Server, w io.Writer) error {
	needsOwnRows, err := hasFloats(ctx, s)
	if err != nil {
		return err
	}
	if needsOwnRows {
		return dumpWithFloats(ctx, s, w)
	}
	databases, err := listDatabases(ctx, s)
	if err != nil {
		return err
	}
	if s.NeedsInitScripts {
		return runDumper(ctx, s, w, databases)
	}
	// The accounts come first, because views need their definers.
	return runDumper(ctx, s, w, append([]string{"mysql"}, databases...), "--flush-privileges")
}

// runDumper takes options that override its own.
func runDumper(ctx context.Context, s *Server, w io.Writer, databases []string, options ...string) error {
	args := append([]string{"--single-transaction", "--triggers", "--hex-blob", "--no-tablespaces"}, s.dumpOptions...)
	if s.Engine == "MySQL" {
		args = append(args, "--set-gtid-purged=OFF")
	}
	c := mysqlCommand(s, s.dumper, slices.Concat(args, options, []string{"--databases", "--"}, databases)...)
	c.Stdout = w
	return s.run(ctx, c)
}

func loadMySQL(ctx context.Context, s *Server, l Loading, dump io.Reader) error {
	isRoot := !s.NeedsInitScripts
	if !isRoot && !l.NeedsInitScripts {
		return errors.New("it has the accounts, so root's password must be in the container's variables")
	}
	created, err := listDatabases(ctx, s)
	if err != nil {
		return err
	}
	var first strings.Builder
	if isRoot {
		first.WriteString("SET sql_log_bin = 0;\n")
		// These last until the restart. The second fails if the scheduler is disabled, and then no event runs either.
		_, _ = queryMySQL(ctx, s, "SET GLOBAL max_allowed_packet = 1073741824, GLOBAL log_bin_trust_function_creators = 1; SET GLOBAL event_scheduler = OFF")
	}
	for _, name := range created {
		fmt.Fprintf(&first, "DROP DATABASE %s;\n", quote("`", name))
	}
	if l.IsCopy {
		dump = adaptMySQL(s, l.Description, dump)
	}
	c := mysqlCommand(s, s.client, "--binary-mode", "--comments")
	c.Stdin = io.MultiReader(strings.NewReader(first.String()), dump)
	if l.OnGap != nil {
		c.Words = append(c.Words, "--force")
		return s.salvage(ctx, c, "ERROR ", l.OnGap)
	}
	return s.run(ctx, c)
}
