// Package remoterestic runs restic from its image on a server that has no container engine, or is about to be erased.
// It is for `nodectl install --restore`, which only reads repositories.
//
// A Session is the workstation's side, and Serve is the server's. They exchange lines of JSON over one connection, so
// the image is pulled once, and no credential is in an argument or on a disk.
package remoterestic

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
)

const (
	// Verb is the operand of the installer's helper that calls Serve.
	Verb = "restic"
	// greeting is the first line of Serve. A shell's start-up file may print others before it.
	greeting = "corebox: restic"
	// maxOutput bounds what one run prints, and maxLine a response with that in base64.
	maxOutput = 256 << 20
	maxLine   = 2 * maxOutput
)

// A Session is a connection to Serve.
type Session struct {
	cmd        *exec.Cmd
	requests   io.WriteCloser
	responses  *bufio.Scanner
	complaints bytes.Buffer
}

// Open starts a command that runs Serve. The caller closes the Session.
func Open(cmd *exec.Cmd) (s *Session, err error) {
	s = &Session{cmd: cmd}
	cmd.Stderr = &s.complaints
	s.requests, err = cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s.responses = bufio.NewScanner(output)
	s.responses.Buffer(nil, maxLine)
	for s.responses.Scan() {
		if strings.HasSuffix(s.responses.Text(), greeting) {
			return s, nil
		}
	}
	return nil, fmt.Errorf("cannot run restic there: %w", s.failure())
}

// Run is an apps.RunRestic. It is the command's context that ends it early.
func (s *Session) Run(_ context.Context, runs []apps.ResticRun) ([]apps.ResticResult, error) {
	if err := json.NewEncoder(s.requests).Encode(runs); err != nil {
		return nil, fmt.Errorf("cannot run restic: %w", s.failure())
	}
	results := make([]apps.ResticResult, len(runs))
	for i := range results {
		if !s.responses.Scan() {
			return nil, fmt.Errorf("cannot run restic: %w", s.failure())
		}
		if err := json.Unmarshal(s.responses.Bytes(), &results[i]); err != nil {
			return nil, fmt.Errorf("cannot read restic's result: %w", err)
		}
	}
	return results, nil
}

// failure ends a session whose connection has failed, and returns the cause.
func (s *Session) failure() error {
	if err := s.responses.Err(); err != nil {
		_ = s.cmd.Process.Kill() // it would block on its output
		s.Close()
		return err
	}
	s.Close()
	if text := strings.Join(strings.Fields(s.complaints.String()), " "); text != "" {
		return fmt.Errorf("%.2000s", text)
	}
	return errors.New("the connection has ended")
}

// Close returns when the server has freed the memory of the images. It may be repeated.
func (s *Session) Close() {
	_ = s.requests.Close() // which ends Serve
	_ = s.cmd.Wait()       // all results have arrived, or failure reports why not
}
