package nodectl

import (
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/cli"
)

// section returns the commands of all lists, which the help shows together under heading.
func section(heading string, lists ...[]*ucli.Command) []*ucli.Command {
	commands := slices.Concat(lists...)
	for _, command := range commands {
		command.Category = heading
	}
	return commands
}

// refuseOperands makes an operand an error for each verb whose usage line shows none. It skips
// verbs without a summary, which only corebox itself calls.
func refuseOperands(commands []*ucli.Command) {
	for _, command := range commands {
		refuseOperands(command.Subcommands)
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
