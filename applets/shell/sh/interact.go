package sh

import (
	"errors"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/terminal"
	"github.com/corebox-os/corebox/pkg/tools/lineedit"
	"github.com/corebox-os/corebox/pkg/tools/shell"
)

// interact is a conversation on the terminal.
func interact(sh *shell.Shell) {
	sh.Defaults(map[string]string{"PS1": `\u@\h:\w\$ `, "PS2": "> "})
	sh.ControlJobs(os.Stdin)
	tty, err := terminal.Open(os.Stdin, os.Stderr)
	if err != nil || terminal.Dumb(os.Getenv("TERM")) {
		sh.Interact(func(more bool) (string, error) {
			os.Stderr.WriteString(prompt(sh, more))
			return sh.ReadTyped()
		})
		return
	}
	tty.EndOn(unix.SIGHUP)
	c := conversation{sh: sh, tty: tty, file: sh.HistoryFile()}
	c.editor.History = lineedit.ReadHistory(c.file)
	c.editor.Complete = sh.Complete
	sh.History = func() []string { return c.editor.History }
	if !tty.KnowsSize() && tty.Raw() == nil {
		tty.Measure(300)
		tty.Restore()
	}
	sh.Interact(c.read)
	if c.file != "" {
		lineedit.TidyHistory(c.file)
	}
	tty.Close()
}

func prompt(sh *shell.Shell, more bool) string {
	if more {
		return sh.Prompt("PS2")
	}
	return sh.Prompt("PS1")
}

type conversation struct {
	sh     *shell.Shell
	tty    *terminal.Terminal
	editor lineedit.Editor
	file   string // of the history; "" keeps none
}

// Terminals that can do so mark what is pasted, so that it is not taken for keys.
const markPaste, unmarkPaste = "\x1b[?2004h", "\x1b[?2004l"

// read is one line. The terminal is as usual again when it returns, for the programs.
func (c *conversation) read(more bool) (string, error) {
	if err := c.tty.Raw(); err != nil {
		return "", io.EOF
	}
	defer c.tty.Restore()
	columns, _ := c.tty.Size()
	c.tty.Write(markPaste + c.editor.Start(prompt(c.sh, more), columns))
	defer c.tty.Write(unmarkPaste)
	for {
		key := c.tty.Key()
		if key.Name == terminal.Resized {
			columns, _ = c.tty.Size()
			c.tty.Write(c.editor.Resize(columns))
			continue
		}
		out, outcome := c.editor.Press(key)
		c.tty.Write(out)
		switch outcome {
		case lineedit.Accepted:
			c.remember(c.editor.Line())
			return c.editor.Line() + "\n", nil
		case lineedit.Interrupted:
			return "", shell.ErrInterrupted
		case lineedit.Ended:
			return "", io.EOF
		}
	}
}

func (c *conversation) remember(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		before := len(c.editor.History)
		c.editor.History = lineedit.Remember(c.editor.History, line)
		if c.file != "" && (len(c.editor.History) > before || before > 0 && c.editor.History[before-1] == line) {
			if err := lineedit.AppendHistory(c.file, line); errors.Is(err, os.ErrPermission) {
				c.file = "" // a read-only home: remember for this session
			}
		}
	}
}
