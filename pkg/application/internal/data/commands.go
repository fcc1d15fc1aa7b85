package data

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/application/internal/engine"
)

// This file runs the dump and restore commands in a service's container.

// An execution is one of a service's own commands.
type execution struct {
	name   string // its key
	words  []string
	stdin  io.Reader
	stdout io.Writer
	watch  func(line string) // if set, it sees standard error
}

// exec keeps the command's messages out of its error, which everybody may read.
func (o *operation) exec(ctx context.Context, id string, c execution) error {
	boxd := o.Docker.Client()
	created, err := boxd.ExecCreate(ctx, id, client.ExecCreateOptions{Cmd: strictly(c.words), AttachStdin: c.stdin != nil, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.name, err)
	}
	attached, err := boxd.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.name, err)
	}
	defer o.endExec(ctx, created.ID)
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	fed := make(chan error, 1)
	go func() { fed <- feed(attached.HijackedResponse, c.stdin) }()
	const mostLines = 50
	count := 0
	_, err = stdcopy.StdCopy(c.stdout, &lines{each: func(line string) {
		if c.watch != nil {
			c.watch(line)
		}
		if count++; count <= mostLines {
			o.notef("%s: %s", c.name, line)
		}
	}}, attached.Reader)
	attached.Close()
	unread := <-fed
	if err != nil {
		return fmt.Errorf("cannot copy the output of the %s command: %w", c.name, err)
	}
	result, err := boxd.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell how the %s command has ended: %w", c.name, err)
	case result.Running:
		return fmt.Errorf("the output of the %s command has ended before it did", c.name)
	case result.ExitCode != 0:
		return fmt.Errorf("the %s command has exited with code %d", c.name, result.ExitCode)
	case unread != nil:
		return fmt.Errorf("the %s command has not read all its input: %w", c.name, unread)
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

// strictly makes a shell's script fail with any of its lines, and with any part of a pipeline if the shell can.
func strictly(words []string) []string {
	isShell := func(word string) bool { return slices.Contains([]string{"sh", "ash", "dash", "bash"}, path.Base(word)) }
	at := 1 + slices.IndexFunc(words, func(word string) bool { // after -c or -ec
		return strings.HasPrefix(word, "-") && !strings.HasPrefix(word, "--") && strings.Contains(word, "c")
	})
	isScript := at < len(words) && slices.ContainsFunc(words[:at], isShell) && !strings.HasPrefix(words[at], "-")
	if !isScript {
		return words
	}
	words = slices.Clone(words)
	script := exitAfterLists(words[at])
	words[at] = "set -e; (set -o pipefail) 2>/dev/null && set -o pipefail; " + script
	if strings.Contains(script, "|") {
		words[at] = inBashForPipefail(script) + words[at]
	}
	return words
}

// inBashForPipefail returns a command that hands a script over to bash if the shell has no pipefail, as in images of Debian 12.
// The options make bash behave like that shell.
func inBashForPipefail(script string) string {
	quoted := "'" + strings.ReplaceAll(script, "'", `'\''`) + "'"
	return "if ! (set -o pipefail) 2>/dev/null && command -v bash >/dev/null; then " +
		"exec bash --posix -O xpg_echo -o pipefail -ec " + quoted + ` "$0" "$@"; fi; `
}

// exitAfterLists is for a line such as `a && b`, whose failure `set -e` ignores unless it is that of b.
func exitAfterLists(script string) string {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil || len(file.Stmts) < 2 || !strings.Contains(script, "&&") { // the shell reports a mistake
		return script
	}
	exit := &syntax.Stmt{Cmd: &syntax.CallExpr{Args: []*syntax.Word{{Parts: []syntax.WordPart{&syntax.Lit{Value: "exit"}}}}}}
	for _, line := range file.Stmts {
		if list, isList := line.Cmd.(*syntax.BinaryCmd); isList && list.Op == syntax.AndStmt {
			line.Cmd = &syntax.BinaryCmd{Op: syntax.OrStmt, X: &syntax.Stmt{Position: line.Position, Cmd: list}, Y: exit}
		}
	}
	var text strings.Builder
	_ = syntax.NewPrinter().Print(&text, file) // a Builder does not fail
	return text.String()
}

// endExec ends a command that still runs, for which the engine has no call. Children go BEFORE their parents:
// an orphan would pass to the container's init, and Postgres restarts when such a child dies of a signal.
func (o *operation) endExec(ctx context.Context, id string) {
	const grace = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*grace)
	defer cancel()
	began := time.Now()
	_ = engine.Await(ctx, func() (bool, error) { // the command's failure is reported in any case
		found, err := o.Docker.Client().ExecInspect(ctx, id, client.ExecInspectOptions{})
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
