package nodectl

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/service"
)

func discoveryCommands(c *cli.Call) []*ucli.Command {
	return []*ucli.Command{{
		Name: "services", Usage: "List the cluster's healthy services", ArgsUsage: "[NAME]",
		Description: "nodectl services\nnodectl services web -o json -w\nnodectl services --local",
		Flags: []ucli.Flag{
			ctl.FormatFlag(),
			&ucli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "print the list again after each change"},
			&ucli.BoolFlag{Name: "local", Usage: "show this node's services, healthy or not, and its errors"},
			ctl.CredentialsFlag(),
		},
		Action:      func(ctx *ucli.Context) error { return listServices(c, ctx) },
		Subcommands: registerCommands(c),
	}, {
		Name: "render", Usage: "Print what a template renders to", ArgsUsage: "FILE", Description: "nodectl render /etc/corebox/templates.d/proxy.tmpl",
		Flags:  []ucli.Flag{ctl.CredentialsFlag()},
		Action: func(ctx *ucli.Context) error { return renderTemplate(c, ctx) },
	}, {
		Name: "prepare-dns", Hidden: true, Usage: "In a cluster, put noded first in resolv.conf (run by corebox-dns.service)", Description: "nodectl prepare-dns",
		Action: prepareDNS,
	}}
}

func listServices(c *cli.Call, ctx *ucli.Context) error {
	name, format := ctx.Args().First(), ctx.String("output")
	switch {
	case ctx.NArg() > 1:
		return cli.Usagef("unexpected argument %q: give at most one service", ctx.Args().Get(1))
	case ctx.NArg() == 1 && service.CheckName(name) != nil:
		return cli.Usagef("%w", service.CheckName(name))
	case ctx.Bool("local") && (ctx.Bool("watch") || ctx.String("credentials") != os.Getenv("NODECTL_CREDENTIALS") || name != ""):
		return cli.Usagef("--local cannot be combined with --watch, --credentials or a name")
	case ctx.Bool("local"):
		return printLocalServices(c.Out, ctx)
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		shown, err := discovery.List(ctx.Context, store, name)
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		if err := printServices(c.Out, ctx, shown); err != nil || !ctx.Bool("watch") {
			return err
		}
		watching, fail := context.WithCancelCause(ctx.Context)
		defer fail(nil)
		discovery.Watch(watching, store, name, func(now []service.Instance) {
			if slices.EqualFunc(now, shown, func(a, b service.Instance) bool { return a.Encode() == b.Encode() }) {
				return
			}
			if shown = now; format == "text" {
				_, _ = fmt.Fprintln(c.Out)
			}
			if err := printServices(c.Out, ctx, now); err != nil {
				fail(err)
			}
		})
		return context.Cause(watching)
	})
}

func printServices(out *bufio.Writer, ctx *ucli.Context, instances []service.Instance) error {
	rows := [][]string{{"SERVICE", "NODE", "ADDRESS", "PORT", "ID"}}
	for _, i := range instances {
		addresses := lists.Map(i.Addresses, netip.Addr.String)
		rows = append(rows, []string{i.Service, i.Node, strings.Join(addresses, ","), fmt.Sprintf("%d/%s", i.Port, i.Protocol), i.ID})
	}
	return cmp.Or(ctl.PrintRows(out, ctx, instances, rows, "ID"), out.Flush())
}

func printLocalServices(out io.Writer, ctx *ucli.Context) error {
	root := local.FindRoot()
	if _, err := root.State(); err != nil {
		return onlyHere(err)
	}
	status, err := discovery.ReadStatus(root)
	if err != nil {
		return err
	}
	rows := [][]string{{"SERVICE", "ID", "PORT", "CHECK", "STATUS"}}
	for _, s := range status.Services {
		state := "unhealthy"
		if s.Passing {
			state = "healthy"
		}
		if s.Drained {
			state += ", drained"
		}
		if s.Problem != "" {
			state += ": " + s.Problem
		}
		rows = append(rows, []string{s.Name, s.ID, fmt.Sprint(s.Port), string(s.Check), state})
	}
	for _, p := range status.Problems {
		rows = append(rows, []string{"error: " + p.Source + ": " + p.Error})
	}
	return ctl.PrintRows(out, ctx, status, rows)
}

func renderTemplate(c *cli.Call, ctx *ucli.Context) error {
	if ctx.NArg() != 1 {
		return cli.Usagef("give one template file")
	}
	for _, mistake := range discovery.LintTemplateFile(ctx.Args().First()) {
		_, _ = fmt.Fprintf(c.Err, "%s: warning: %s\n", c.Name, mistake) // only a note
	}
	state, _ := local.FindRoot().State() // on a workstation, self is empty
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		content, err := discovery.Render(ctx.Context, store, state.Node.Name, ctx.Args().First())
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		_, err = c.Out.Write(content)
		return err
	})
}
