package nodectl

import (
	"fmt"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// say prints a line of progress at once. A lost terminal is no reason to stop.
func (c inspectVerbs) say(line string) {
	_, _ = fmt.Fprintln(c.Out, ctl.OneLine(line))
	_ = c.Out.Flush()
}

func (c inspectVerbs) restart(ctx *ucli.Context) error {
	name := ctx.Args().First()
	if name == "" || strings.ContainsAny(name, "*?[") {
		return cli.Usagef("invalid name %q: name one unit, container or service", name)
	}
	_, nodes, err := ctl.Targets(ctx)
	if err != nil {
		return err
	}
	return newGroupVerbs(c.Call, nil).WithClient(ctx, func(client *apps.Client) error {
		return client.RestartOn(ctx.Context, name, nodes, ctx.Duration("timeout"), ctx.Bool("dry-run"))
	})
}
