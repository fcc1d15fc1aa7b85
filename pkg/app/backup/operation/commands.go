package operation

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
)

// This file runs the dump and restore commands in a service's container.

// An Execution is one of a service's own commands.
type Execution struct {
	Name   string // its key
	Words  []string
	Stdin  io.Reader
	Stdout io.Writer
	Watch  func(line string) // if set, it sees standard error
}

// Exec keeps the command's messages out of its error, which everybody may read.
func (o *Operation) Exec(ctx context.Context, id string, c Execution) error {
	const mostLines = 50
	count := 0
	stderr := &pipes.Lines{Each: func(line string) {
		if c.Watch != nil {
			c.Watch(line)
		}
		if count++; count <= mostLines {
			o.Notef("%s: %s", c.Name, line)
		}
	}}
	return command.Run(ctx, o.Boxd(), id, command.Command{Name: c.Name, Words: strictly(c.Words), Stdin: c.Stdin, Stdout: c.Stdout, Stderr: stderr})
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

// exitAfterLists is for a line such as `a && b`, whose failure `set -e` ignores unless b is the command that fails.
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
