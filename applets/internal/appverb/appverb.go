// Package appverb is the command line of the verbs that appctl and `nodectl group` share. It turns options into an intent of
// package apps, and prints what that package says. Each verb takes the name of an application as its first operand.
package appverb

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/progress"
)

// A Command is one call of appctl or nodectl.
type Command struct {
	*cli.Call
	Applets []string // those of a node's image
	Words   apps.Words
	// Source finds the files of a config.
	Source func(*ucli.Context) apps.Source
	Shown  []string // by NoteShown; read it once the verb has ended

	printing sync.Mutex
	progress *progress.Line
}

// New returns a Command that finds configs by the options of nodectl.
func New(call *cli.Call, applets cli.Table, words apps.Words) *Command {
	c := &Command{Call: call, Applets: ctl.AppletNames(applets), Words: words, progress: progress.New(call.Err)}
	c.Source = c.NamedFiles
	return c
}

// NamedFiles returns the files that the options name.
func (c *Command) NamedFiles(ctx *ucli.Context) apps.Source {
	return apps.Source{
		Files: repeated.Of(ctx, "file"), Dir: ctx.String("files-dir"), EnvFiles: repeated.Of(ctx, "env-file"), Profiles: repeated.Of(ctx, "profile"),
		Log: c.progress.BuildLog(c.Err), Builder: ctx.String("build-on"),
	}
}

// Sayf prints a line at once. A lost terminal is no reason to stop.
func (c *Command) Sayf(format string, args ...any) {
	c.printing.Lock()
	defer c.printing.Unlock()
	c.progress.Clear()
	_, _ = fmt.Fprintln(c.Out, ctl.OneLine(fmt.Sprintf(format, args...)))
	_ = c.Out.Flush()
}

// Warnf prints a warning.
func (c *Command) Warnf(format string, args ...any) {
	c.printing.Lock()
	defer c.printing.Unlock()
	c.progress.Clear()
	_ = c.Out.Flush() // for the order of the lines
	_, _ = fmt.Fprintln(c.Err, ctl.OneLine("warning: "+fmt.Sprintf(format, args...)))
}

// NoteShown records that the finding with a topic has been printed.
func (c *Command) NoteShown(topic string) {
	c.printing.Lock()
	defer c.printing.Unlock()
	c.Shown = append(c.Shown, topic)
}

// IsInteractive reports whether a person can be asked.
func (c *Command) IsInteractive() bool {
	file, isFile := c.In.(*os.File)
	return isFile && term.IsTerminal(int(file.Fd()))
}

// Ask asks the person at the terminal whether to go on.
func (c *Command) Ask() bool {
	_ = c.Out.Flush()                            // for the order of the lines
	_, _ = fmt.Fprint(c.Err, "Continue? [y/N] ") // without it nobody agrees
	answer, _ := bufio.NewReader(c.In).ReadString('\n')
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer)))
}

// Asker returns Ask, or nil for a script.
func (c *Command) Asker() func() bool {
	if !c.IsInteractive() {
		return nil
	}
	return c.Ask
}

// WithClient connects to the command's cluster for the duration of use.
func (c *Command) WithClient(ctx *ucli.Context, use func(*apps.Client) error) error {
	access, err := ctl.FindAccess(ctx)
	if err != nil {
		return err
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		client := &apps.Client{
			Store: store, Access: access, Nodes: nodeapi.HTTP{Access: access},
			Context: ctl.SelectedCluster(ctx).Name, Applets: c.Applets, Author: ctl.Author(ctx), Words: c.Words,
			Say:      func(line string) { c.Sayf("%s", line) },
			Warn:     func(line string) { c.Warnf("%s", line) },
			Shown:    c.NoteShown,
			Table:    func(change *apps.Change) error { return c.printPlan(ctx, change) },
			Ask:      c.Asker(),
			Progress: func(bytes, total int64) { c.progress.Show("copying", bytes, total) },
		}
		defer c.progress.Clear()
		defer client.Close()
		return ctl.ExplainStore(ctx, printable(use(client)))
	})
}

// Action returns the action of a verb whose options say all about its intent.
func (c *Command) Action(verb plan.Verb) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		i, err := c.Intent(ctx, verb)
		if err != nil {
			return err
		}
		return c.Do(ctx, i)
	}
}

// Do takes an intent the whole way: it plans, asks, runs and judges.
func (c *Command) Do(ctx *ucli.Context, i plan.Intent) error {
	return c.WithClient(ctx, func(client *apps.Client) error { return c.DoWith(ctx.Context, client, i) })
}

// ErrInterrupted says that a signal has ended a verb. A command with several intents must not go on to the next.
var ErrInterrupted = errors.New("interrupted")

// DoWith is Do for a command that has several intents. An interrupt ends a claim, so that a service which was stopped
// for a move starts again at once.
func (c *Command) DoWith(ctx context.Context, client *apps.Client, i plan.Intent) error {
	change, err := client.Propose(ctx, i)
	if err != nil {
		return err
	}
	interruptible, release := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer release()
	context.AfterFunc(interruptible, release) // so that a second interrupt ends the command at once
	err = client.Run(interruptible, change)
	switch {
	case err == nil, interruptible.Err() == nil:
		return err
	case i.Verb == plan.BackUp:
		return fmt.Errorf("%w; %s shows which snapshots were completed", ErrInterrupted, c.Words.Quote("snapshots", change.Application))
	case i.MoveIn.Host != "": // the error says where the site runs
		return fmt.Errorf("%w: %w", ErrInterrupted, err)
	}
	return fmt.Errorf("%w; if a revision was stored, it is still rolled out, and %s shows how it ends", ErrInterrupted, c.Words.Quote("status", change.Application))
}

// An unprintable is an error whose text may come from nodes and containers.
type unprintable struct{ error }

func printable(err error) error {
	if err == nil {
		return nil
	}
	return unprintable{err}
}

func (e unprintable) Unwrap() error { return e.error }

func (e unprintable) Error() string {
	lines := strings.Split(e.error.Error(), "\n")
	return strings.Join(lists.Map(lines, ctl.OneLine), "\n")
}
