package nodectl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// inspectVerbs are the commands that ask many nodes at once.
type inspectVerbs struct{ *cli.Call }

// nodeFlags are those that targets reads.
func nodeFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "only the nodes with `LABELS` such as role=web,zone!=a; may be repeated (default: all)"},
		&ucli.StringSliceFlag{Name: "node", Usage: "only the node `NAME`; may be repeated"},
	}
}

func inspectCommands(call *cli.Call) []*ucli.Command {
	c := inspectVerbs{call}
	flags := func(own ...ucli.Flag) []ucli.Flag {
		return slices.Concat(nodeFlags(), own, []ucli.Flag{ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(30 * time.Second)})
	}
	return []*ucli.Command{
		{
			Name: "ps", Usage: "List the containers of the cluster's nodes", Description: "sudo nodectl ps --selector role=web",
			Flags:  flags(&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "include containers that are not running"}),
			Action: c.ps,
		}, {
			Name: "logs", ArgsUsage: "[CONTAINER]", Usage: "Print the journals of the cluster's nodes, or a container's logs, merged by time",
			Description: "sudo nodectl logs --selector role=web --unit web.service --since 10m\nsudo nodectl logs --container db --follow",
			Flags:       flags(ctl.LogsFlags()...), Action: c.logs,
		}, {
			Name: "restart", Usage: "Restart a unit, a container or a Compose service on one node after the other", ArgsUsage: "NAME",
			Description: "sudo nodectl restart shop/web\nsudo nodectl restart haproxy.service --selector role=edge",
			Flags:       append(slices.Concat(appverb.ChangeFlags(), nodeFlags()), ctl.CredentialsFlag(), ctl.TimeoutFlag(5*time.Minute)), Action: ctl.Counted(1, 1, c.restart),
		}, {
			Name: "reboot", Usage: "Drain and reboot one node after the other, each when the last works again", ArgsUsage: "[NODE...]",
			Description: "sudo nodectl reboot web1\nsudo nodectl reboot --selector role=web",
			Flags: []ucli.Flag{
				&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes with `LABELS` such as role=web,zone!=a; may be repeated; '' is all"},
				&ucli.BoolFlag{Name: "dry-run", Usage: "only print the nodes, in their order"},
				&ucli.BoolFlag{Name: "force", Usage: "reboot without a permit, and even if a node cannot record what works"},
				&ucli.BoolFlag{Name: "no-wait", Usage: "return when the reboot has begun"},
				ctl.CredentialsFlag(),
				&ucli.DurationFlag{Name: "timeout", Value: 10 * time.Minute, DefaultText: "10m", Usage: "give up on a node after `DURATION`", Action: ctl.CheckTimeout},
			},
			Action: c.reboot,
		},
	}
}

func (c inspectVerbs) ps(ctx *ucli.Context) error {
	transport, nodes, err := ctl.Targets(ctx)
	if err != nil {
		return err
	}
	containers := []nodeapi.Container{}
	ends := ctl.Tally{Call: c.Call}
	for _, r := range nodeapi.Containers.Ask(ctx.Context, transport, nodes, ctx.Duration("timeout"), nodeapi.ContainerQuery{All: ctx.Bool("all")}) {
		ends.End(r.Node, r.Err)
		for _, row := range r.Values {
			row.Node = r.Node
			containers = append(containers, row)
		}
	}
	slices.SortFunc(containers, func(a, b nodeapi.Container) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name))
	})
	rows := [][]string{{"NODE", "NAME", "IMAGE", "STATUS", "PORTS"}}
	for _, one := range containers {
		rows = append(rows, []string{one.Node, one.Name, briefImage(one.Image), one.Status, strings.Join(one.Ports, ", ")})
	}
	if err := ctl.PrintRows(c.Out, ctx, containers, rows, "IMAGE"); err != nil {
		return err
	}
	return ends.Err()
}

// briefImage leaves the default registry and the digest to JSON.
func briefImage(name string) string {
	name, _, _ = strings.Cut(name, "@")
	return strings.TrimPrefix(strings.TrimPrefix(name, "docker.io/library/"), "docker.io/")
}

func (c inspectVerbs) logs(ctx *ucli.Context) error {
	if ctx.NArg() == 1 && !ctx.IsSet("container") {
		if err := ctx.Set("container", ctx.Args().First()); err != nil {
			return err
		}
		ctx = ctl.WithOperands(ctx)
	}
	query, err := ctl.LogsQuery(ctx, time.Now(), ctl.MaxLogLines)
	if err != nil {
		return err
	}
	_, nodes, err := ctl.Targets(ctx)
	if err != nil {
		return err
	}
	return ctl.PrintLogs(c.Call, ctx, nodes, query)
}
