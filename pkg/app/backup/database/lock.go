package database

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file makes the files of MariaDB and MySQL fit for a paused copy. InnoDB recovers from any instant by itself.
// The tables of other engines are flushed and locked. Only these tables are locked, because a global lock waits for the longest
// query, and in MySQL keeps the writes waiting even after it has given up.

const (
	// lockTime is how long an attempt to get the lock may keep writes waiting.
	lockTime     = 2 * time.Second
	lockAttempts = 6
)

// unsafeTableFiles are the files of MyISAM, CSV, ARCHIVE and Aria, which may have no journal.
var unsafeTableFiles = regexp.MustCompile(`\.(MYD|CSV|ARZ|MAD)$`)

// A Lock keeps a server from writing to some tables. The server ends it by itself after 10 seconds.
type Lock struct {
	Began   time.Time // when writes began to wait
	session *session
}

// Lock comes right before the pause. It returns nil if the server needs no lock.
func (s *Server) Lock(ctx context.Context) (lock *Lock, err error) {
	if !s.ownsAll {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	_, _ = queryMySQL(ctx, s, "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS") // without the privilege, the server does so within a second
	for attempt := range lockAttempts {
		prefersFlush := !s.NeedsInitScripts && attempt == 0 // a flush also waits for the readers
		lock, err = s.lockTables(ctx, prefersFlush)
		if err == nil {
			return lock, nil
		}
		clock.Sleep(ctx, time.Second) // for the writes that have waited
	}
	return nil, fmt.Errorf("cannot lock the tables of %s that are not InnoDB's: %w", s.Engine, err)
}

func (s *Server) lockTables(ctx context.Context, prefersFlush bool) (*Lock, error) {
	tables, err := s.listTables(ctx, withoutJournal)
	if err != nil || len(tables) == 0 {
		return nil, err
	}
	buffered, err := s.listTables(ctx, withBuffer)
	if err != nil {
		return nil, err
	}
	names := lists.Map(tables, table.String)
	statement := "LOCK TABLES " + strings.Join(names, " READ, ") + " READ"
	if prefersFlush || len(buffered) > 0 {
		statement = "FLUSH NO_WRITE_TO_BINLOG TABLES " + strings.Join(names, ", ") + " WITH READ LOCK"
	}
	client := mysqlCommand(s, s.client, "--batch", "--skip-column-names", "--unbuffered", "--skip-reconnect", "--binary-mode")
	lock := &Lock{session: s.open(ctx, client)}
	_, err = lock.session.ask(ctx, "SET SESSION lock_wait_timeout = 1, wait_timeout = 10")
	if err == nil {
		brief, cancel := context.WithTimeout(ctx, lockTime)
		defer cancel()
		lock.Began = time.Now()
		_, err = lock.session.ask(brief, statement)
	}
	if err != nil {
		lock.session.close()
		return nil, err
	}
	return lock, nil
}

// The conditions for listTables.
const (
	// withoutJournal leaves out the engines that have a journal, or no files here.
	withoutJournal = "engine IN ('MyISAM', 'Aria', 'CSV', 'ARCHIVE')"
	// withBuffer selects the tables that keep rows or keys in memory after a statement, until they are flushed.
	withBuffer = "(engine = 'ARCHIVE' OR engine IN ('MyISAM', 'Aria') AND (create_options LIKE '%delay_key_write=1%' OR @@delay_key_write = 'ALL'))"
)

// listTables returns the users' tables that meet a condition.
func (s *Server) listTables(ctx context.Context, condition string) (tables []table, err error) {
	query := "SELECT HEX(table_schema), HEX(table_name) " + usersTables + " AND " + condition
	text, err := queryMySQL(ctx, s, query+allRows)
	for line := range strings.Lines(text) {
		database, name, _ := strings.Cut(strings.TrimSpace(line), "\t")
		tables = append(tables, tableOf(database, name))
	}
	return tables, err
}

// Release comes right after the pause. It fails if the lock has not lasted.
func (l *Lock) Release(ctx context.Context) error {
	defer l.session.close()
	brief, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, err := l.session.ask(brief, "UNLOCK TABLES"); err != nil {
		return errors.New("the lock on the tables has ended before the pause did")
	}
	return nil
}

// mysqlNeedsStop goes by the files, because the login may not see all tables.
func mysqlNeedsStop(s *Server) string {
	if s.ownsAll {
		return ""
	}
	dirs, _ := s.container.list(s.Dir) // the copy reports that
	for _, dir := range dirs {
		files, _ := s.container.list(path.Join(s.Dir, dir.Name())) // it may be no directory
		hasUnsafe := slices.ContainsFunc(files, func(f fs.DirEntry) bool { return unsafeTableFiles.MatchString(f.Name()) })
		if hasUnsafe && !internalDirs.MatchString(dir.Name()) {
			return "some of its tables are not InnoDB's, and no login with the container's variables can lock them"
		}
	}
	return ""
}
