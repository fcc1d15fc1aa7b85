package openssh

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/bulk"
)

// A Stream is the standard input and output of a remote command. What is written travels with the login. Reads begin after
// the command's greeting. Ctrl-C does not end a Stream, so that the caller can still use it to clean up.
type Stream struct {
	net.Conn
	in      *bufio.Reader
	stop    context.CancelFunc
	greeted chan struct{} // is also closed if the command has exited without a greeting
	exited  chan struct{}
	failure error // why there was no greeting
}

// Stream starts a remote command that prints the line greeting first. If terminal is not nil, ssh's messages go there and
// not into the error of Await.
func (t Target) Stream(terminal *os.File, greeting string, words ...string) (*Stream, error) {
	running, stop := context.WithCancel(context.Background())
	near, far := net.Pipe()
	var stderr tail
	// If this process is killed while the server is gone, nothing else would ever end ssh.
	t.Options = slices.Concat(t.Options, []string{"-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=4"})
	cmd := t.Command(running, words...)
	cmd.Stdout, cmd.Stderr = inBulk{far}, &stderr
	if terminal != nil {
		cmd.Stderr = terminal
	}
	ignoreInterrupts(cmd)
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		stop()
		return nil, explain(err, "")
	}
	s := &Stream{Conn: near, in: bufio.NewReaderSize(near, bulk.MaxPiece), stop: stop, greeted: make(chan struct{}), exited: make(chan struct{})}
	go func() {
		_, _ = io.Copy(stdin, far) // Wait has the cause
		_ = stdin.Close()
	}()
	var exit error
	go func() {
		defer close(s.exited)
		exit = cmd.Wait()
		_ = far.Close() // a pipe always closes
	}()
	go func() {
		defer close(s.greeted)
		if s.skipThrough(greeting) != nil {
			_ = s.Close()
			s.failure = explain(cmp.Or(exit, errors.New("the login did not run "+strings.Join(words, " "))), string(stderr.data))
		}
	}()
	return s, nil
}

// inBulk has package exec copy to a writer in large pieces.
type inBulk struct{ io.Writer }

func (w inBulk) ReadFrom(from io.Reader) (int64, error) { return bulk.Copy(w.Writer, from) }

// skipThrough also drops what a shell's start-up files print first.
func (s *Stream) skipThrough(greeting string) error {
	for {
		line, err := s.in.ReadSlice('\n')
		if err != nil || bytes.HasSuffix(line, []byte(greeting+"\n")) {
			return err
		}
	}
}

// Await returns when the command has printed its greeting. If it fails, the Stream is closed.
func (s *Stream) Await(ctx context.Context) error {
	defer context.AfterFunc(ctx, s.stop)()
	<-s.greeted
	return s.failure
}

func (s *Stream) Read(p []byte) (int, error) {
	<-s.greeted
	return s.in.Read(p)
}

// Close returns when ssh has exited.
func (s *Stream) Close() error {
	s.stop()
	err := s.Conn.Close()
	<-s.exited
	return err
}
