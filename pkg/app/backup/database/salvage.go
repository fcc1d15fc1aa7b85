package database

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
)

// This file loads all that it can of a dump whose plain load fails. See Loading.OnGap.

// salvage runs a client that goes on after errors, and passes on the client's messages that have a mark.
// It fails only if the client has not got to the end of the dump.
func (s *Server) salvage(ctx context.Context, c command.Command, mark string, onGap func(string)) error {
	input := &watchedInput{Reader: c.Stdin}
	messages, stderr := io.Pipe()
	c.Stdin, c.Stderr = input, stderr
	gaps := make(chan int)
	go func() { gaps <- passGaps(messages, mark, onGap) }()
	err := s.run(ctx, c)
	_ = stderr.Close() // it does not fail
	hasGaps := <-gaps > 0
	if errors.Is(err, command.ErrExited) && hasGaps && input.hasEnded {
		return nil
	}
	return err
}

func passGaps(messages io.Reader, mark string, onGap func(string)) (count int) {
	lines := bufio.NewReader(messages)
	for {
		line, _, err := lines.ReadLine() // the rest of a long line counts as another
		if err != nil {
			return count
		}
		if _, message, isGap := strings.Cut(string(line), mark); isGap {
			onGap(strings.TrimSpace(message))
			count++
		}
	}
}

type watchedInput struct {
	io.Reader
	hasEnded bool
}

func (w *watchedInput) Read(p []byte) (int, error) {
	count, err := w.Reader.Read(p)
	w.hasEnded = errors.Is(err, io.EOF)
	return count, err
}

// databaseSettings follows the name of a database that a dump creates.
const databaseSettings = " WITH TEMPLATE = template0 "

var createsDatabase = regexp.MustCompile(`^CREATE DATABASE .+` + databaseSettings + `.*;\n$`)

// salvageInPostgres also gives the load the usual search path. A dump empties that, and so breaks each function in a
// constraint, an index or a generated column that calls another without its schema.
func salvageInPostgres(ctx context.Context, s *Server, dump io.Reader, onGap func(string)) error {
	const setting = "SELECT pg_catalog.set_config('search_path', "
	isInRows := false
	key := "" // with which the dump has turned off psql's own commands
	hasConditionals := !isPostgres9(s)
	dump = editLines(dump, func(line []byte) ([]byte, error) {
		switch {
		case isInRows:
			isInRows = string(line) != "\\.\n"
		case bytes.HasPrefix(line, []byte("COPY ")) && bytes.HasSuffix(line, []byte(" FROM stdin;\n")):
			isInRows = true
			if hasConditionals {
				return guardedCopy(strings.TrimSuffix(string(line), ";\n"), key), nil
			}
		case hasConditionals && createsDatabase.Match(line):
			return guardedDatabase(string(line), key), nil
		case bytes.HasPrefix(line, []byte(`\restrict `)):
			key = strings.TrimSpace(strings.TrimPrefix(string(line), `\restrict `))
		case string(line) == setting+"'', false);\n":
			return []byte(setting + "'pg_catalog, public', false);\n"), nil
		}
		return line, nil
	})
	// psql then follows each "ERROR:  " with the "STATEMENT:  " that has failed.
	c := scriptInPostgres(s, "postgres", dump, "--echo-errors")
	return s.salvage(ctx, c, ":  ", onGap)
}

// guardedCopy returns the lines that precede the rows of a table. If a COPY does not begin, psql runs its rows as SQL, and
// one quote in them swallows the rest of the dump. So the statement is first tried without rows. If it fails, a table
// without columns refuses the rows, and psql skips them.
func guardedCopy(statement, key string) []byte {
	const refuseRows = "CREATE TEMPORARY TABLE IF NOT EXISTS skipped_rows ();\nCOPY skipped_rows FROM stdin"
	return []byte(statement + ";\n\\.\n" + ifFailed(refuseRows, statement, key))
}

// guardedDatabase creates a database with the server's defaults if its own settings fail, as with a locale that the image
// lacks. psql would exit at a database that is missing, and load none of the later databases.
func guardedDatabase(line, key string) []byte {
	plain, _, _ := strings.Cut(line, databaseSettings)
	return []byte(line + ifFailed(plain+" TEMPLATE template0", "", key))
}

// ifFailed returns the lines that run one of two statements, depending on whether the last has failed.
func ifFailed(then, otherwise, key string) string {
	choice := fmt.Sprintf("\\if :ERROR\n%s\n\\else\n%s\n\\endif\n", then, otherwise)
	if key != "" {
		choice = fmt.Sprintf("\\unrestrict %s\n%s\\restrict %[1]s\n", key, choice)
	}
	return choice + ";\n"
}

// salvageInMongo relies on the tool's order: it builds the indexes after it has loaded all documents, and stops at the
// first index that fails.
func salvageInMongo(ctx context.Context, s *Server, c command.Command, onGap func(string)) error {
	return s.salvage(ctx, c, "Failed: ", func(message string) {
		onGap(message)
		onGap("further indexes may be missing too")
	})
}
