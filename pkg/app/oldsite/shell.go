// Package oldsite reaches a Compose project that Docker runs on another host, for `appctl deploy --adopt ssh://HOST`. It needs
// only SSH, a POSIX shell and the host's own docker command. It stops and starts the project's containers, and deletes none of
// them and none of their data. See docs/adr/0172-moving-in.md.
// It runs on the workstation: the reader of Compose files and the packages facts and run call it.
package oldsite

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

// A Login prepares a command on the old host, whose words arrive unchanged.
type Login func(ctx context.Context, words ...string) *exec.Cmd

// greeting ends what a shell's start-up files print.
const greeting = "corebox is logged in"

// prelude sets $docker for the scripts. A user who is not in the group docker may have sudo.
const prelude = `echo ` + greeting + `
docker=docker
if ! docker version >/dev/null 2>&1 && sudo -n docker version >/dev/null 2>&1; then docker="sudo -n docker"; fi
`

func (login Login) script(ctx context.Context, text string, args ...string) *exec.Cmd {
	return login(ctx, slices.Concat([]string{"sh", "-c", prelude + text, "sh"}, args)...)
}

// A Script is a shell script that runs on the old host. Reads and writes are its standard output and input.
type Script struct {
	*bufio.Reader
	io.WriteCloser
	// Wait ends its input, and returns when it has exited. The error has what it has printed to its standard error.
	Wait func() error
}

// Start takes a command for a script of this package, and returns once that runs.
func Start(cmd *exec.Cmd) (*Script, error) {
	var stderr limited
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot run ssh: %w", err)
	}
	s := &Script{Reader: bufio.NewReader(stdout), WriteCloser: stdin}
	s.Wait = sync.OnceValue(func() error {
		_ = stdin.Close() // it may have exited
		if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			return errors.New(cmp.Or(strings.Join(strings.Fields(stderr.text.String()), " "), err.Error()))
		}
		return nil
	})
	for line := ""; !strings.HasSuffix(line, greeting); {
		line, err = s.line()
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// line fails with the script's own error if its output has ended.
func (s *Script) line() (string, error) {
	text, err := s.ReadSlice('\n')
	if err != nil {
		return "", cmp.Or(s.Wait(), errors.New("the login has ended early"))
	}
	return string(bytes.TrimSpace(text)), nil
}

// expect reads a line that says that a step has succeeded.
func (s *Script) expect(want string) error {
	line, err := s.line()
	if err == nil && line != want {
		return errors.New(line)
	}
	return err
}

// maxOutput allows for thousands of containers.
const maxOutput = 64 << 20

func (login Login) output(ctx context.Context, text string, args ...string) ([]byte, error) {
	s, err := Start(login.script(ctx, text, args...))
	if err != nil {
		return nil, err
	}
	output, err := io.ReadAll(io.LimitReader(s, maxOutput+1))
	if len(output) > maxOutput {
		_, _ = io.Copy(io.Discard, s) // so that it exits
		err = fmt.Errorf("docker has printed more than %d MiB", maxOutput>>20)
	}
	return output, cmp.Or(s.Wait(), err)
}

// limited keeps the beginning of what is written to it.
type limited struct{ text strings.Builder }

func (l *limited) Write(p []byte) (int, error) {
	const most = 2 << 10
	l.text.Write(p[:min(len(p), most-l.text.Len())])
	return len(p), nil
}
