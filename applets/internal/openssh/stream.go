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
)

// Stream starts a remote command, and returns its standard input and output once it has printed
// the line greeting. ctx limits only that wait. Ctrl-C does not end the stream, so that the caller
// can still use it to clean up. If terminal is not nil, ssh's messages go there and not into the error.
func (t Target) Stream(ctx context.Context, terminal *os.File, greeting string, words ...string) (net.Conn, error) {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, stop)()
	near, far := net.Pipe()
	var stderr tail
	// If this process is killed while the server is gone, nothing else would ever end ssh.
	t.Options = slices.Concat(t.Options, []string{"-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=4"})
	cmd := t.Command(running, words...)
	cmd.Stdout, cmd.Stderr = far, &stderr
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
	s := &stream{Conn: near, in: bufio.NewReader(near), stop: stop, exited: make(chan struct{})}
	go func() {
		_, _ = io.Copy(stdin, far) // Wait has the cause
		_ = stdin.Close()
	}()
	var failure error
	go func() {
		defer close(s.exited)
		failure = cmd.Wait()
		_ = far.Close() // a pipe always closes
	}()
	for { // a shell's start-up files may print something first
		line, err := s.in.ReadSlice('\n')
		if err != nil {
			_ = s.Close()
			return nil, explain(cmp.Or(failure, errors.New("the login did not run "+strings.Join(words, " "))), string(stderr.data))
		}
		if bytes.HasSuffix(line, []byte(greeting+"\n")) {
			return s, nil
		}
	}
}

type stream struct {
	net.Conn
	in     *bufio.Reader
	stop   context.CancelFunc
	exited chan struct{}
}

func (s *stream) Read(p []byte) (int, error) { return s.in.Read(p) }

// Close returns when ssh has exited.
func (s *stream) Close() error {
	s.stop()
	err := s.Conn.Close()
	<-s.exited
	return err
}
