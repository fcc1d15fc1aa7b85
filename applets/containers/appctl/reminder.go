package appctl

import (
	"fmt"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// This file ends a command with one line if a backup fails, or the OS is overdue for fixes. Nothing else would tell
// an owner who has no alerts, because the applications work.

// An ending is what a command has done and shown.
type ending struct {
	verb, application string
	context           string // that the command was given, or ""
	hasActed          bool   // it is no dry run and, for the verb backups, has changed the setting
	hasFailed         bool
	shown             []string // the topics of findings
}

// covers reports whether the command has named a backup's failure, or may have ended it. A node takes some seconds to
// withdraw a problem.
func (e ending) covers(backup overview.Problem) bool {
	isOwn := backup.Group != "" && backup.Group == e.application
	switch {
	case slices.Contains(e.shown, backup.Topic):
		return true
	case e.verb == "backups":
		return e.hasActed || backup.Topic == "backup of the cluster"
	case e.verb == "backup":
		return isOwn && e.hasActed
	}
	return isOwn && e.hasActed && !e.hasFailed && slices.Contains([]string{"restore", "rm", "stop"}, e.verb)
}

// line returns "" if there is nothing to add.
func (e ending) line(backups, updates []overview.Problem) string {
	var failing, overdue, parts []string
	for _, p := range backups {
		if !e.covers(p) {
			name := strings.TrimPrefix(strings.TrimPrefix(p.Topic, "backup "), "of ")
			failing = append(failing, strings.Replace(name, "store backup", "the store", 1))
		}
	}
	for _, p := range updates {
		overdue = append(overdue, p.Node)
	}
	if len(failing) > 0 {
		parts = append(parts, "the backup of "+firstAndCount(failing)+" is failing")
	}
	if len(overdue) > 0 {
		parts = append(parts, "the OS of "+firstAndCount(overdue)+" is overdue for fixes")
	}
	if len(parts) == 0 {
		return ""
	}
	next := "nodectl problems"
	if e.context != "" {
		next += " --context " + e.context
	}
	return ctl.OneLine("warning: " + strings.Join(parts, ", and ") + "; see '" + next + "'")
}

func firstAndCount(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprintf("%s (and %d more)", names[0], len(names)-1)
}

// prepareReminder does nothing unless a person reads both outputs.
func (a *verbs) prepareReminder(ctx *ucli.Context, application string) {
	if ctx.String("output") == "json" || !term.IsTerminal(int(os.Stdout.Fd())) || !term.IsTerminal(int(os.Stderr.Fd())) {
		return
	}
	var glimpse overview.Glimpse
	ctl.InterceptStore(ctx, glimpse.Interceptor())
	onlyShows := ctx.Command.Name == "backups" && ctx.NArg() == 0 && !ctx.Bool("off")
	e := ending{verb: ctx.Command.Name, application: application, context: a.Words.Context, hasActed: !ctx.Bool("dry-run") && !onlyShows}
	a.reminder = func(failure error) string {
		e.hasFailed, e.shown = failure != nil, a.Shown
		return e.line(glimpse.Neglect())
	}
}

// remind takes and returns the command's result, and leaves its exit code as it is.
func (a *verbs) remind(result error) error {
	if a.reminder == nil {
		return result
	}
	line := a.reminder(result)
	if line == "" {
		return result
	}
	if result != nil && !cli.IsSilent(result) {
		return fmt.Errorf("%w\n%s", result, line)
	}
	_ = a.Out.Flush()                // for the order of the lines
	_, _ = fmt.Fprintln(a.Err, line) // there is nowhere else to say it
	return result
}
