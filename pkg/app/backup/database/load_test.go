package database

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
)

// A sqlClient stands in for boxd and for psql or mysql. The statement "BROKEN" fails, and at "CRASH" the client dies.
// The tests with the tag full have the real clients.
type sqlClient struct {
	client.APIClient
	words       []string
	code        int
	unreachable error // of boxd, after the client has run
}

func (c *sqlClient) ExecCreate(_ context.Context, _ string, o client.ExecCreateOptions) (client.ExecCreateResult, error) {
	c.words, c.code = o.Cmd, 0
	return client.ExecCreateResult{}, nil
}

func (c *sqlClient) ExecInspect(context.Context, string, client.ExecInspectOptions) (client.ExecInspectResult, error) {
	return client.ExecInspectResult{ExitCode: c.code}, c.unreachable
}

func (c *sqlClient) ExecAttach(context.Context, string, client.ExecAttachOptions) (client.ExecAttachResult, error) {
	near, far := net.Pipe()
	output, messages := io.Pipe()
	isQuery := slices.ContainsFunc(c.words, func(word string) bool { return word == "-c" || strings.HasPrefix(word, "--execute=") })
	go func() {
		if !isQuery {
			script, _ := io.ReadAll(far) // a pipe does not fail
			c.run(script, messages)
		}
		_ = messages.Close() // likewise
	}()
	return client.ExecAttachResult{HijackedResponse: client.HijackedResponse{Conn: halfClosing{near}, Reader: bufio.NewReader(output)}}, nil
}

// run follows the manuals: psql exits with 0 after an error unless ON_ERROR_STOP is set, and mysql does so with --force.
func (c *sqlClient) run(script []byte, messages io.Writer) {
	if bytes.Contains(script, []byte("CRASH")) {
		c.code = 2
	}
	if !bytes.Contains(script, []byte("BROKEN")) {
		return
	}
	message, stops := "ERROR 1064: syntax error\n", !slices.Contains(c.words, "--force")
	if c.words[0] == "psql" {
		message, stops = "ERROR:  syntax error\n", strings.Contains(strings.Join(c.words, " ")+" ", " -v ON_ERROR_STOP=1 ")
	}
	if stops {
		c.code = 3
	}
	header := binary.BigEndian.AppendUint32([]byte{byte(stdcopy.Stderr), 0, 0, 0}, uint32(len(message)))
	_, _ = messages.Write(append(header, message...)) // the test misses the message otherwise
}

type halfClosing struct{ net.Conn }

func (c halfClosing) CloseWrite() error { return c.Close() }

func serverOf(engine, program string) *Server {
	d := Description{Engine: engine}
	s := &Server{Description: d, kind: d.kind(), container: ownContainer(nil), process: readProcess(os.Getpid()), client: program}
	s.container.boxd, s.listeners.sockets = &sqlClient{}, []string{"/run/.s.PGSQL.5432"}
	return s
}

func TestALoadFailsWithAnyStatementUnlessItMayLeaveGaps(t *testing.T) {
	for engine, program := range map[string]string{"Postgres": "psql", "MySQL": "mysql", "MariaDB": "mariadb"} {
		d := Description{Engine: engine}
		load := func(statement, trailer string, onGap func(string)) error {
			return serverOf(engine, program).feed(t.Context(), Loading{Description: d, OnGap: onGap, Dump: func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, "\\connect shop\n"+statement+";\n"+trailer+"\n")
				return err
			}})
		}
		trailer := d.kind().trailer
		require.NoError(t, load("SELECT 1", trailer, nil), engine)
		require.ErrorIs(t, load("BROKEN", trailer, nil), command.ErrExited, engine)
		require.ErrorContains(t, load("SELECT 1", "", nil), "truncated", engine)

		var gaps []string
		require.NoError(t, load("BROKEN", trailer, func(message string) { gaps = append(gaps, message) }), engine)
		require.Len(t, gaps, 1, engine)
		require.Contains(t, gaps[0], "syntax error", engine)
		require.ErrorIs(t, load("CRASH", trailer, func(string) {}), command.ErrExited, engine)
	}
}

func TestASalvageExcusesOnlyAClientThatHasReadAllAndNamedItsErrors(t *testing.T) {
	salvage := func(script io.Reader) error {
		return serverOf("MySQL", "mysql").salvage(t.Context(), command.Command{Words: []string{"mysql"}, Stdin: script}, "ERROR ", func(string) {})
	}
	require.NoError(t, salvage(strings.NewReader("BROKEN")))
	require.ErrorIs(t, salvage(strings.NewReader("CRASH")), command.ErrExited)
	require.ErrorIs(t, salvage(io.MultiReader(strings.NewReader("BROKEN"), iotest.ErrReader(io.ErrClosedPipe))), command.ErrExited)

	s := serverOf("MySQL", "mysql")
	s.container.boxd = &sqlClient{unreachable: io.ErrUnexpectedEOF}
	require.ErrorIs(t, s.salvage(t.Context(), command.Command{Words: []string{"mysql"}, Stdin: strings.NewReader("BROKEN")}, "ERROR ", func(string) {}), io.ErrUnexpectedEOF)
}

func TestOnlyACopyOfPostgresGetsAnotherPassword(t *testing.T) {
	s := serverOf("Postgres", "psql")
	s.container.env = map[string]string{"POSTGRES_PASSWORD": "BROKEN"} // so the statement that sets it fails
	require.NoError(t, loadPostgres(t.Context(), s, Loading{}, strings.NewReader("\\connect shop\n")))
	require.ErrorIs(t, loadPostgres(t.Context(), s, Loading{IsCopy: true}, strings.NewReader("\\connect shop\n")), command.ErrExited)
}
