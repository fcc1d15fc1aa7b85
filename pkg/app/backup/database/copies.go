package database

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// This file fits the dump of another application to a container's variables. An image reads the variables only when it sets up
// an empty directory, so a plain load would leave the other application's user, passwords and name of the database.

// An Account has the names that a container's variables give to the application's user and database. Either may be empty.
type Account struct {
	User     string `json:"user,omitempty"`
	Database string `json:"database,omitempty"`
}

func postgresAccount(c *container) (a Account, password string) {
	a.User = cmp.Or(c.variable("POSTGRES_USER", "POSTGRES_USERNAME", "POSTGRESQL_USERNAME", "POSTGRESQL_USER"), "postgres")
	a.Database = cmp.Or(c.variable("POSTGRES_DB", "POSTGRESQL_DATABASE"), a.User)
	return a, c.variable("POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD", "PGPASSWORD")
}

func mysqlAccount(c *container) (a Account, password string) {
	a = Account{User: c.variable("MARIADB_USER", "MYSQL_USER"), Database: c.variable("MARIADB_DATABASE", "MYSQL_DATABASE")}
	return a, c.variable("MARIADB_PASSWORD", "MYSQL_PASSWORD")
}

func postgresAccounts(c *container) []string {
	a, password := postgresAccount(c)
	return []string{a.User, a.Database, password}
}

func mysqlAccounts(c *container) []string {
	a, password := mysqlAccount(c)
	return []string{a.User, a.Database, password, c.variable("MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD")}
}

func mongoAccounts(c *container) []string {
	root := mongoRoot(c)
	return []string{root.user, root.password}
}

// quote returns a name, or a string in which a backslash has no meaning, between two marks of SQL.
func quote(mark, text string) string { return mark + strings.ReplaceAll(text, mark, mark+mark) + mark }

// adaptPostgres comes after the load. The user of the variables is a superuser, so it needs no grant on what another owns.
func adaptPostgres(ctx context.Context, s *Server, theirs Account) error {
	ours, password := postgresAccount(s.container)
	script, err := renamingInPostgres(ctx, s, theirs.Database, ours.Database)
	if err != nil {
		return err
	}
	if password != "" { // also for the role that has kept it, because the copy's configuration may ask for another hash
		script += fmt.Sprintf("SET standard_conforming_strings = on;\nALTER ROLE %s PASSWORD %s;\n", quote(`"`, ours.User), quote("'", password))
	}
	return runInPostgres(ctx, s, "template1", strings.NewReader(script))
}

// renewPostgres is for a server on restored files, whose variables differ only in the password.
func renewPostgres(ctx context.Context, s *Server, theirs Account) (bool, error) {
	if ours, password := postgresAccount(s.container); ours != theirs || password == "" {
		return false, nil
	}
	return true, adaptPostgres(ctx, s, theirs)
}

// renamingInPostgres returns the statements that put a database in the place of an empty database.
func renamingInPostgres(ctx context.Context, s *Server, from, to string) (string, error) {
	all, err := queryPostgres(ctx, s, "postgres", "SELECT datname FROM pg_database")
	if err != nil || from == to || !slices.Contains(all, from) {
		return "", err
	}
	if slices.Contains(all, to) {
		tables, err := queryPostgres(ctx, s, to, countOfTables)
		if err != nil {
			return "", err
		}
		if tables[0] != "0" {
			s.notef("warning: the dump has tables in the database %s too, so %s keeps its name", to, from)
			return "", nil
		}
	}
	script := fmt.Sprintf("DROP DATABASE IF EXISTS %s;\nALTER DATABASE %s RENAME TO %[1]s;\n", quote(`"`, to), quote(`"`, from))
	if from == "postgres" { // to which all tools connect
		script += "CREATE DATABASE postgres;\n"
	}
	return script, nil
}

// adaptMySQL edits a dump. The accounts are changed in the session of the load, because the dump replaces the account that the load logs in with.
func adaptMySQL(s *Server, d Description, dump io.Reader) io.Reader {
	theirs := d.Account
	ours, password := mysqlAccount(s.container)
	isRenamed := theirs.Database != "" && ours.Database != "" && theirs.Database != ours.Database
	if isRenamed {
		dump = renamed(dump, quote("`", theirs.Database), quote("`", ours.Database))
	}
	if d.NeedsInitScripts { // the dump has no accounts
		return dump
	}
	script := []string{"SET sql_mode = 'NO_BACKSLASH_ESCAPES'"}
	addf := func(format string, args ...any) { script = append(script, fmt.Sprintf(format, args...)) }
	if s.login.password != "" {
		addf("ALTER USER IF EXISTS %s@'localhost' IDENTIFIED BY %s, %[1]s@'%%' IDENTIFIED BY %[2]s", quote("'", s.login.user), quote("'", s.login.password))
	}
	if ours.User != "" && password != "" {
		addf("CREATE USER IF NOT EXISTS %s@'%%' ACCOUNT LOCK; ALTER USER %[1]s@'%%' IDENTIFIED BY %s ACCOUNT UNLOCK", quote("'", ours.User), quote("'", password))
	}
	for _, user := range []string{ours.User, theirs.User} { // views and triggers run as the user that has defined them
		if user != "" && ours.Database != "" {
			addf("CREATE USER IF NOT EXISTS %s@'%%' ACCOUNT LOCK; GRANT ALL ON %s.* TO %[1]s@'%%'", quote("'", user), quote("`", ours.Database))
		}
	}
	return io.MultiReader(dump, strings.NewReader("\n"+strings.Join(script, ";\n")+";\n"))
}

var errBothNames = errors.New("it has a database with the name of the variables already, beside the application's; choose another name")

// renamed gives a database another name in a dump of MySQL, in which no line begins inside a row. The names are in quotes.
func renamed(dump io.Reader, from, to string) io.Reader {
	return editLines(dump, func(line []byte) ([]byte, error) {
		switch {
		case !namesDatabase(line):
			return line, nil
		case bytes.Contains(line, []byte(to)):
			return nil, errBothNames
		}
		return bytes.Replace(line, []byte(from), []byte(to), 1), nil
	})
}

// editLines passes a dump on. Of a long line, edit gets only the beginning.
func editLines(dump io.Reader, edit func(line []byte) ([]byte, error)) io.Reader {
	const longLine = 256 << 10 // more than the names of the 1,600 columns that a table of Postgres may have
	return &lineEditor{dump: bufio.NewReaderSize(dump, longLine), edit: edit}
}

type lineEditor struct {
	dump     *bufio.Reader
	edit     func(line []byte) ([]byte, error)
	pending  []byte
	isInLine bool // the last piece has not ended its line
}

func (r *lineEditor) Read(p []byte) (int, error) {
	if len(r.pending) == 0 {
		if err := r.readPiece(); err != nil {
			return 0, err
		}
	}
	count := copy(p, r.pending)
	r.pending = r.pending[count:]
	return count, nil
}

func (r *lineEditor) readPiece() error {
	piece, err := r.dump.ReadSlice('\n')
	hasFailed := err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF)
	if len(piece) == 0 || hasFailed {
		return err
	}
	beginsLine := !r.isInLine
	r.pending, r.isInLine = piece, err != nil
	if !beginsLine {
		return nil
	}
	r.pending, err = r.edit(piece)
	return err
}

func namesDatabase(line []byte) bool {
	return bytes.HasPrefix(line, []byte("CREATE DATABASE ")) || bytes.HasPrefix(line, []byte("ALTER DATABASE ")) || bytes.HasPrefix(line, []byte("USE "))
}
