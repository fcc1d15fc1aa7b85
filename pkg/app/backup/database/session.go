package database

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
)

// A session is a SQL client that stays connected between statements, so that the server holds something for it.
// If this process dies, the client sees the end of its input and exits.
type session struct {
	requests  *io.PipeWriter
	responses *io.PipeReader
	lines     *bufio.Reader
	cancel    context.CancelFunc
	hasExited chan struct{}
}

// endOfResponse is the value that the last statement of each request selects.
const endOfResponse = "end of the response"

var errDisconnected = errors.New("the client has exited")

// open starts a client that exits at its first error. The caller calls close.
func (s *Server) open(ctx context.Context, c command.Command) *session {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stdin, requests := io.Pipe()
	responses, stdout := io.Pipe()
	c.Stdin, c.Stdout = stdin, stdout
	c.EndInput = func() { _ = requests.Close() } // it does not fail
	opened := &session{requests, responses, bufio.NewReader(responses), cancel, make(chan struct{})}
	go func() {
		defer close(opened.hasExited)
		err := cmp.Or(s.run(ctx, c), errDisconnected)
		stdin.CloseWithError(err)
		stdout.CloseWithError(err)
	}()
	return opened
}

// ask runs some statements, and returns what they print. After an error the session is of no further use.
func (s *session) ask(ctx context.Context, statements string) (string, error) {
	var response strings.Builder
	err := s.each(ctx, statements, func(line string) error {
		response.WriteString(line)
		return nil
	})
	return response.String(), err
}

// each is ask for a response of any length. Its lines keep their newlines.
func (s *session) each(ctx context.Context, statements string, take func(line string) error) error {
	defer context.AfterFunc(ctx, s.cancel)()
	go func() { // it ends when the client has read the request, or has exited
		_, _ = io.WriteString(s.requests, statements+";\nSELECT '"+endOfResponse+"';\n") // then the response is missing too
	}()
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if line == endOfResponse+"\n" {
			return nil
		}
		if err := take(line); err != nil {
			return err
		}
	}
}

// close returns when the client has exited. It may be repeated.
func (s *session) close() {
	s.cancel()
	_ = s.responses.Close() // it does not fail
	<-s.hasExited
}
