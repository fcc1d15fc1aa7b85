// Package ctl has what the command lines of nodectl and appctl share: the choice of a cluster, the way to its store and
// its nodes, common options, tables, logs and sessions.
package ctl

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// WantOperands checks their number.
func WantOperands(ctx *ucli.Context, least, most int) error {
	if ctx.NArg() < least {
		return cli.Usagef("missing operand: %s %s", ctx.Command.HelpName, ctx.Command.ArgsUsage)
	}
	if ctx.NArg() > most {
		return cli.Usagef("too many operands; see '%s --help'", ctx.Command.HelpName)
	}
	return nil
}

// Counted runs action only with least to most operands. RefuseOperands covers the verbs that take none.
func Counted(least, most int, action ucli.ActionFunc) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if err := WantOperands(ctx, least, most); err != nil {
			return err
		}
		return action(ctx)
	}
}

// Exclusive refuses options that have no effect together with the option mode.
func Exclusive(ctx *ucli.Context, mode string, others ...string) error {
	for _, other := range others {
		if ctx.IsSet(mode) && ctx.IsSet(other) {
			return cli.Usagef("--%s and --%s cannot be combined", mode, other)
		}
	}
	return nil
}

// TimeoutFlag returns the option --timeout, with its default.
func TimeoutFlag(value time.Duration) ucli.Flag {
	return &ucli.DurationFlag{Name: "timeout", Value: value, Usage: "give up after `DURATION`", Action: CheckTimeout}
}

// CheckTimeout is the action of an option --timeout. A limit that has already passed would look like a cluster that does not respond.
func CheckTimeout(_ *ucli.Context, limit time.Duration) error {
	if limit <= 0 {
		return cli.Usagef("--timeout takes a positive duration, such as 30m")
	}
	return nil
}

// FormatFlag returns the option --output, which PrintRows reads.
func FormatFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "output `FORMAT`: text or json", Action: func(_ *ucli.Context, format string) error {
		if format != "text" && format != "json" {
			return cli.Usagef("unknown output format %q: use text or json", format)
		}
		return nil
	}}
}

// WithOperands returns a context with the same options.
func WithOperands(ctx *ucli.Context, operands ...string) *ucli.Context {
	set := flag.NewFlagSet(ctx.Command.Name, flag.ContinueOnError)
	_ = set.Parse(append([]string{"--"}, operands...)) // there is no option to refuse
	inner := ucli.NewContext(ctx.App, set, ctx)
	inner.Command = ctx.Command
	return inner
}

// OnePath is the value of an option that takes one path. urfave/cli sets it again for each alias.
type OnePath string

func (p *OnePath) String() string { return string(*p) }

func (p *OnePath) Set(path string) error {
	if *p != "" && string(*p) != path {
		return errors.New("give this option only once")
	}
	*p = OnePath(path)
	return nil
}

// AllTerms joins repeated selectors, so that all must hold.
type AllTerms string

func (t *AllTerms) String() string { return string(*t) }

func (t *AllTerms) Set(selector string) error {
	if *t == "" {
		*t = AllTerms(strings.TrimSpace(selector))
	} else if string(*t) != selector && strings.TrimSpace(selector) != "" { // equal when set for an alias
		*t += AllTerms("," + selector)
	}
	return nil
}

// Section returns the commands of all lists, which the help shows together under heading.
func Section(heading string, lists ...[]*ucli.Command) []*ucli.Command {
	commands := slices.Concat(lists...)
	for _, command := range commands {
		command.Category = heading
	}
	return commands
}

// RefuseOperands makes an operand an error for each verb whose usage line shows none. It skips
// verbs without a summary, which only corebox itself calls.
func RefuseOperands(commands []*ucli.Command) {
	for _, command := range commands {
		RefuseOperands(command.Subcommands)
		action := command.Action
		if action == nil || command.Usage == "" || command.ArgsUsage != "" {
			continue
		}
		command.Action = func(ctx *ucli.Context) error {
			if ctx.Args().Present() {
				return cli.Usagef("too many operands: cannot use %q; see '%s --help'", ctx.Args().First(), ctx.Command.HelpName)
			}
			return action(ctx)
		}
	}
}

// AppletNames returns the names against which configs are checked.
func AppletNames(applets cli.Table) (names []string) {
	return lists.Map(applets, func(a cli.Applet) string { return a.Name })
}
