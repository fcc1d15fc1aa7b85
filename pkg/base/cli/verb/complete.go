package verb

import (
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// completionCommand is `NAME completion SHELL`, for an app that has no such verb of its own.
func completionCommand(c *cli.Call, app *ucli.App) *ucli.Command {
	return &ucli.Command{
		Name: "completion", Hidden: true, ArgsUsage: "bash|zsh|fish", Usage: "Print a shell completion script", Description: "source <(" + c.Name + " completion bash)",
		Action: func(ctx *ucli.Context) error { return printCompletion(c, app, strings.Join(ctx.Args().Slice(), " ")) },
	}
}

func printCompletion(c *cli.Call, app *ucli.App, shell string) error {
	program, applet, nested := strings.Cut(c.Name, " ") // "corebox vm"
	if nested {
		app = &ucli.App{Commands: []*ucli.Command{{Name: applet, Usage: app.Usage, Flags: app.Flags, Subcommands: app.Commands}}}
	}
	script, err := Completion(app, program, shell)
	if err == nil {
		_, err = c.Out.WriteString(script)
	}
	return err
}
