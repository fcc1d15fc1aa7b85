package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file runs the clients of a server in its container.

// A Server is a database server that runs in a container.
type Server struct {
	Description
	Method Method
	// Why is a clause for people. It says why the server is not dumped, or what its dump lacks.
	Why string
	// IsAlone says that nothing else in the container uses the server, so a second instance shows whether a copy works.
	IsAlone bool
	// Replication is known after a login, and is what a new server on a copy or a dump does not go on with.
	Replication project.Replication
	// Keys is the number of keys without an expiry that Redis has, or -1 for a cache. Save sets it.
	Keys int

	kind           *kind
	container      *container
	process        process
	listeners      listeners
	client, dumper string // their paths in the container
	login          login
	notef          func(string, ...any) // if set, it gets the last messages of a client that fails

	isLoggedIn bool
	isInOneDir bool     // no link, mount or tablespace puts a part of its data elsewhere
	tableIDs   []string // see kind.tables

	databases     []string // the users' databases in MySQL
	dumpOptions   []string
	ownsAll       bool // the login can read and lock all of those databases
	hasTableLocks bool // some of their tables have no transactions
}

// DumpBlocksWrites reports whether a write to some table waits while the dump reads that table.
func (s *Server) DumpBlocksWrites() bool { return s.hasTableLocks }

// A login is a way to log in that may work.
type login struct {
	user, password string
	asRoot         bool // the client runs as root, and not as the server's user
}

// errStarting says that a server does not respond yet.
var errStarting = errors.New("it is still starting")

// An obstacle is a reason for another method than the default for the server's kind.
type obstacle string

func (o obstacle) Error() string { return string(o) }

const errRefused obstacle = "no login with the container's variables works"

// connect finds the clients, and logs in. It may return errStarting or an obstacle.
func (s *Server) connect(ctx context.Context) (err error) {
	if s.listeners.isEmpty() {
		return errStarting
	}
	s.client, err = s.findProgram(s.kind.client)
	s.dumper, _ = s.findProgram(s.kind.dumper) // checkDumper reports that
	if err == nil {
		err = s.kind.logIn(ctx, s)
	}
	s.isLoggedIn = err == nil
	if err != nil && (s.isReadingSnapshot() || !s.process.isAlive()) { // the failure says nothing of the next try
		return errStarting
	}
	return err
}

func (s *Server) checkDumper() error {
	_, err := s.findProgram(s.kind.dumper)
	return err
}

// findProgram looks beside the server first, where the version is the same.
func (s *Server) findProgram(names []string) (string, error) {
	if len(names) == 0 {
		return "", nil
	}
	dirs := slices.Concat([]string{path.Dir(s.process.exe)}, strings.Split(s.container.env["PATH"], ":"), []string{"/usr/local/bin", "/usr/bin"})
	for _, name := range names {
		for _, dir := range dirs {
			if program := path.Join("/", dir, name); s.container.has(program) {
				return program, nil
			}
		}
	}
	return "", obstacle("the image has no " + names[0])
}

// tryLogins keeps the first login that works. The test returns errRefused or the client's exit for a login that does not.
func (s *Server) tryLogins(logins []login, test func() error) error {
	for i, l := range logins {
		if slices.Contains(logins[:i], l) {
			continue
		}
		s.login = l
		err := test()
		isRefused := errors.Is(err, command.ErrExited) || errors.Is(err, errRefused)
		if !isRefused {
			return err
		}
	}
	return errRefused
}

// ErrSchemaChanged is in the error of a dump that may well work if it is repeated.
var ErrSchemaChanged = errors.New("a table was dropped or altered meanwhile")

// schemaChanges matches what the clients of MariaDB, MySQL, Postgres and MongoDB print in that case.
var schemaChanges = regexp.MustCompile(`(?:\(|ERROR |error: |Error )(?:1049|1054|1146|1213|1412)\b|` +
	`(?:relation|database|schema) ".*" does not exist|could not open relation with OID|cache lookup failed|deadlock detected|QueryPlanKilled`)

// run runs a client without a shell.
func (s *Server) run(ctx context.Context, c command.Command) (err error) {
	c.Name = path.Base(c.Words[0])
	c.User = "0:0"
	if !s.login.asRoot {
		c.User, err = s.process.user()
	}
	if err != nil {
		return fmt.Errorf("cannot tell the user of %s: %w", s.Engine, err)
	}
	if c.Stdout == nil {
		c.Stdout = io.Discard
	}
	messages := &tail{size: 2 << 10}
	if c.Stderr == nil {
		c.Stderr = messages
	}
	err = command.Run(ctx, s.container.boxd, s.container.ID, c)
	if errors.Is(err, command.ErrExited) && schemaChanges.Match(messages.text) {
		err = fmt.Errorf("%w, because %w", err, ErrSchemaChanged)
	}
	if err == nil || s.notef == nil || ctx.Err() != nil {
		return err
	}
	for line := range strings.Lines(string(messages.text)) {
		s.notef("%s: %s", c.Name, strings.TrimSpace(line))
	}
	return err
}

// output returns what a client prints, without the last newline.
func (s *Server) output(ctx context.Context, c command.Command) (string, error) {
	const most = 16 << 20
	out := &tail{size: most}
	c.Stdout = out
	err := s.run(ctx, c)
	if len(out.text) == most {
		return "", obstacle("its response to a query is too long")
	}
	return strings.TrimSuffix(string(out.text), "\n"), err
}

// Dump writes a dump that the server's usual client loads. It is for the method Dump.
func (s *Server) Dump(ctx context.Context, w io.Writer, notef func(string, ...any)) error {
	if s.Method != Dump {
		return fmt.Errorf("cannot dump %s: %s", s.Engine, s.Why)
	}
	noting := *s
	noting.notef = notef
	err := s.kind.whole(w, func(w io.Writer) error { return s.kind.dump(ctx, &noting, w) })
	if err != nil {
		return fmt.Errorf("cannot dump %s: %w", s.Engine, err)
	}
	return nil
}

// whole passes a dump on, and fails if it lacks its end.
func (k *kind) whole(w io.Writer, dump func(io.Writer) error) error {
	end := &tail{size: 256}
	if err := dump(io.MultiWriter(w, end)); err != nil {
		return err
	}
	if len(end.text) == 0 || !bytes.Contains(end.text, []byte(k.trailer)) {
		return errors.New("the dump is truncated")
	}
	return nil
}

// A tail keeps the last bytes that were written to it.
type tail struct {
	size int
	text []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p[max(0, len(p)-t.size):]...)
	t.text = t.text[max(0, len(t.text)-t.size):]
	return len(p), nil
}
