package nodectl

import (
	"errors"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

func (g groupVerbs) renameCommand(flags ...ucli.Flag) *ucli.Command {
	return &ucli.Command{
		Name: "rename", ArgsUsage: "NAME NEW-NAME", Usage: "Stop a Compose group, and start it with its data under another name",
		Description: "sudo nodectl group rename shop store -f compose.yaml", Flags: append(flags, ctl.CredentialsFlag()),
		Action: func(ctx *ucli.Context) error {
			if err := ctl.WantOperands(ctx, 2, 2); err != nil {
				return err
			}
			if err := registry.CheckName(ctx.Args().Get(1)); err != nil {
				return cli.Usagef("%w", err)
			}
			if ctx.String("file") == "" {
				return cli.Usagef("missing config: give the group's Compose file with -f FILE")
			}
			return ctl.WithStore(ctx, func(store *clientv3.Client) error { return ctl.ExplainStore(ctx, g.rename(ctx, store)) })
		},
	}
}

func (g groupVerbs) rename(ctx *ucli.Context, store *clientv3.Client) error {
	from, to := ctx.Args().Get(0), ctx.Args().Get(1)
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	before, mayConvert := c.InEffect(from), false
	deletion, successor, err := c.Renaming(ctx.Context, from, to, g.source(ctx), func(d group.Draft) error {
		lines, err := g.askForPlans(ctx.Context, c, d)
		if err != nil {
			return err
		}
		mayConvert = slices.ContainsFunc(lines, func(line planLine) bool { return line.Step.Irreversible != "" && line.Step.Action != "migrate" })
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
	failure := g.rollOut(ctx, store, c, successor)
	if failure == nil {
		return nil
	}
	if !mayConvert {
		err := g.undoRename(ctx, store, from, to, before)
		if err == nil {
			return fmt.Errorf("%w\ngroup %s runs again with its data", failure, from)
		}
		failure = errors.Join(failure, err)
	}
	return fmt.Errorf("%w\nthe data is unmoved, but no group protects it from a prune; go on with 'nodectl group set %s -f FILE --adopt %s', or go back with 'nodectl group rollback %[3]s'", failure, to, from)
}

// undoRename brings back the revision that the old group had, without its migrations.
func (g groupVerbs) undoRename(ctx *ucli.Context, store *clientv3.Client, from, to string, before rollout.Revision) error {
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	if c.InEffect(to).Digest != "" {
		return fmt.Errorf("group %s was not reverted", to)
	}
	d, err := c.Rollback(ctx.Context, from, before.Number)
	if err != nil {
		return err
	}
	for _, s := range before.Services {
		c.SkipMigrations = append(c.SkipMigrations, s.Name)
	}
	return g.rollOut(ctx, store, c, d)
}
