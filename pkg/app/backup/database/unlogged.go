package database

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// This file gives the unlogged tables of a server on restored files their rows, which only the dump has. Any user of
// the database can put lines into a dump, so none is run as it is, and only unlogged relations are written to.

// A refill reads one dump of pg_dumpall.
type refill struct {
	server                     *Server
	dump                       *bufio.Reader
	connects, copies, advances *regexp.Regexp

	database string
	unlogged []string // the tables and sequences of that database, as the dump names them
}

func refillPostgres(ctx context.Context, s *Server, dump io.Reader) error {
	const longestStatement = 1 << 20
	const name = `(?:[\w$]+|"(?:[^"]|"")+")`
	r := refill{
		server: s, dump: bufio.NewReaderSize(dump, longestStatement),
		connects: regexp.MustCompile(`^\\connect (?:-reuse-previous=on "dbname='([^'"\\]+)'"|"([^"]+)"|(\w+)|.*)\n$`),
		copies:   regexp.MustCompile(`^COPY (` + name + `\.` + name + `) (?:\(` + name + `(?:, ` + name + `)*\))? FROM stdin;\n$`),
		advances: regexp.MustCompile(`^SELECT pg_catalog\.setval\('([^'\\]+)', -?\d+, (?:true|false)\);\n$`),
	}
	for startsLine := true; ; {
		line, err := r.dump.ReadSlice('\n')
		isWhole := startsLine && err == nil
		startsLine = err == nil
		if isWhole {
			err = r.take(ctx, string(line))
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}

func (r *refill) take(ctx context.Context, line string) error {
	if found := r.connects.FindStringSubmatch(line); found != nil {
		return r.connect(ctx, cmp.Or(found[1:]...))
	}
	if found := r.advances.FindStringSubmatch(line); found != nil && slices.Contains(r.unlogged, found[1]) {
		return runInPostgres(ctx, r.server, r.database, strings.NewReader(line))
	}
	found := r.copies.FindStringSubmatch(line)
	if found == nil {
		return nil
	}
	rows := &copyRows{dump: r.dump, startsLine: true}
	if slices.Contains(r.unlogged, found[1]) {
		const withoutTriggers = "SET session_replication_role = replica; "
		if err := r.server.run(ctx, scriptInPostgres(r.server, r.database, rows, "-c", withoutTriggers+line)); err != nil {
			return fmt.Errorf("cannot fill %s: %w", found[1], err)
		}
	}
	_, err := io.Copy(io.Discard, rows)
	return err
}

// connect passes over a database that the files lack.
func (r *refill) connect(ctx context.Context, database string) error {
	const query = "SELECT format('%I.%I', nspname, relname) FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE relpersistence = 'u'"
	r.database, r.unlogged = database, nil
	all, err := queryPostgres(ctx, r.server, "postgres", "SELECT datname FROM pg_database WHERE datallowconn")
	if err != nil || !slices.Contains(all, database) {
		return err
	}
	r.unlogged, err = queryPostgres(ctx, r.server, database, query)
	return err
}

// copyRows reads the rows of one COPY, and consumes the line that ends them.
type copyRows struct {
	dump                *bufio.Reader
	rest                []byte
	startsLine, isEnded bool
}

func (c *copyRows) Read(p []byte) (int, error) {
	if len(c.rest) == 0 && !c.isEnded {
		line, err := c.dump.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			return 0, io.ErrUnexpectedEOF
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return 0, err
		}
		c.isEnded = c.startsLine && bytes.Equal(line, []byte("\\.\n"))
		c.rest, c.startsLine = line, err == nil
	}
	if c.isEnded {
		return 0, io.EOF
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
