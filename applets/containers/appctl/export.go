package appctl

import (
	"cmp"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
)

func (a *verbs) exportCommand() *ucli.Command {
	return &ucli.Command{
		Name: "export", ArgsUsage: "[DIRECTORY]", Usage: "Write the project that runs, with its variables and mounted files, to a new directory",
		Description: "appctl export -p shop\nappctl export -p shop ~/projects/shop",
		Action:      ctl.Counted(1, 2, a.export),
	}
}

func (a *verbs) export(ctx *ucli.Context) error {
	name := ctx.Args().First()
	return a.WithClient(ctx, func(client *apps.Client) error {
		return client.Export(ctx.Context, name, cmp.Or(ctx.Args().Get(1), name))
	})
}
