package nodectl

import (
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func (g groupVerbs) renameCommand(flags ...ucli.Flag) *ucli.Command {
	return &ucli.Command{
		Name: "rename", ArgsUsage: "NAME NEW-NAME", Usage: "Stop a Compose group, and start it with its data under another name",
		Description: "sudo nodectl group rename shop store -f compose.yaml", Flags: append(flags, credentialsFlag()),
		Action: func(ctx *ucli.Context) error {
			if err := wantOperands(ctx, 2, 2); err != nil {
				return err
			}
			if err := registry.CheckName(ctx.Args().Get(1)); err != nil {
				return cli.Usagef("%w", err)
			}
			if ctx.String("file") == "" {
				return cli.Usagef("missing config: give the group's Compose file with -f FILE")
			}
			return withStore(ctx, func(store *clientv3.Client) error { return explainStore(ctx, g.rename(ctx, store)) })
		},
	}
}

func (g groupVerbs) rename(ctx *ucli.Context, store *clientv3.Client) error {
	from, to := ctx.Args().Get(0), ctx.Args().Get(1)
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	deletion, successor, err := c.Renaming(ctx.Context, from, to, g.source(ctx), func(d group.Draft) error {
		lines, err := g.askForPlans(ctx.Context, c, d)
		if err != nil {
			return err
		}
		refusals := slices.DeleteFunc(lines, func(line planLine) bool { return !line.Fatal }) // its rollout prints the rest
		return g.printLines(from, refusals, nil)
	})
	if err != nil {
		return err
	}
	if err := g.rollOut(ctx, store, c, deletion); err != nil {
		return err
	}
	c.Adopt = from
	if err := g.rollOut(ctx, store, c, successor); err != nil {
		return fmt.Errorf("%w\nthe data is unmoved; go on with 'nodectl group set %s -f FILE --adopt %s', or go back with 'nodectl group rollback %[3]s'", err, to, from)
	}
	return nil
}
