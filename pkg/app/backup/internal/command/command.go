// Package command runs a program in a running container, for the packages operation and database. It runs on a
// node, in the helper process.
package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
)

// ErrExited is in the error of a command that has run, and has exited with a code other than 0.
var ErrExited = errors.New("exited")

// A Command is a program with its arguments and streams.
type Command struct {
	Name           string // what errors call it
	Words          []string
	User           string    // if empty, the container's user
	Env            []string  // in addition to the container's variables
	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer
	// EndInput, if set, is called when the output has ended. It makes a Read of Stdin return that could otherwise block for ever.
	EndInput func()
}

// Run leaves no process behind. It keeps the command's messages out of its error, which everybody may read.
func Run(ctx context.Context, boxd client.APIClient, containerID string, c Command) error {
	options := client.ExecCreateOptions{Cmd: c.Words, User: c.User, Env: c.Env, AttachStdin: c.Stdin != nil, AttachStdout: true, AttachStderr: true}
	created, err := boxd.ExecCreate(ctx, containerID, options)
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.Name, err)
	}
	attached, err := boxd.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.Name, err)
	}
	defer end(ctx, boxd, created.ID)
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	fed := make(chan error, 1)
	go func() { fed <- feed(attached.HijackedResponse, c.Stdin) }()
	_, err = stdcopy.StdCopy(c.Stdout, c.Stderr, attached.Reader)
	attached.Close()
	if c.EndInput != nil {
		c.EndInput()
	}
	unread := <-fed
	if err != nil {
		return fmt.Errorf("cannot copy the output of the %s command: %w", c.Name, err)
	}
	result, err := boxd.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell how the %s command has ended: %w", c.Name, err)
	case result.Running:
		return fmt.Errorf("the output of the %s command has ended before it did", c.Name)
	case result.ExitCode != 0:
		return fmt.Errorf("the %s command has %w with code %d", c.Name, ErrExited, result.ExitCode)
	case unread != nil:
		return fmt.Errorf("the %s command has not read all its input: %w", c.Name, unread)
	}
	return nil
}

func feed(to client.HijackedResponse, stdin io.Reader) error {
	if stdin == nil {
		return nil
	}
	_, err := io.Copy(to.Conn, stdin)
	_ = to.CloseWrite() // the command may have exited
	return err
}

// end ends a command that still runs, for which the engine has no call. Children go BEFORE their parents:
// an orphan would pass to the container's init, and Postgres restarts when such a child dies of a signal.
func end(ctx context.Context, boxd client.APIClient, id string) {
	const grace = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*grace)
	defer cancel()
	began := time.Now()
	_ = engine.Await(ctx, func() (bool, error) { // the command's failure is reported in any case
		found, err := boxd.ExecInspect(ctx, id, client.ExecInspectOptions{})
		cgroups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", found.PID)) // it may have ended
		if err != nil || !found.Running || found.PID == 0 || !bytes.Contains(cgroups, []byte(found.ContainerID)) {
			return true, err
		}
		if time.Since(began) < grace {
			signalLeaves(found.PID, unix.SIGTERM)
			return false, nil
		}
		signalLeaves(found.PID, unix.SIGKILL)
		return false, unix.Kill(found.PID, unix.SIGKILL)
	})
}

func signalLeaves(pid int, signal unix.Signal) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // it may have ended
	if len(text) == 0 {
		_ = unix.Kill(pid, signal) // likewise
	}
	for word := range strings.FieldsSeq(string(text)) {
		if child, err := strconv.Atoi(word); err == nil {
			signalLeaves(child, signal)
		}
	}
}
