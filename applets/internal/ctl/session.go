package ctl

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// exitNoStatus is for a session that ends without its command's exit status, as with `docker run`.
const exitNoStatus = 125

// SessionCommands run a command in a Compose service.
func SessionCommands() []*ucli.Command {
	flags := func(own ...ucli.Flag) []ucli.Flag {
		return append(own,
			&ucli.StringFlag{Name: "node", Usage: "use the node `NAME` (default: the first that has the service)"},
			&ucli.StringFlag{Name: "user", Aliases: []string{"u"}, Usage: "run as `USER`[:GROUP] instead of the service's user"},
			&ucli.GenericFlag{Name: "env", Aliases: []string{"e"}, Value: new(repeated.Values), Usage: "set a variable, as `NAME=VALUE`, or as NAME for the value that it has here; may be repeated"},
			&ucli.StringFlag{Name: "workdir", Aliases: []string{"w"}, Usage: "run in the container's directory `DIR`"},
			&ucli.BoolFlag{Name: "no-tty", Aliases: []string{"T"}, Usage: "allocate no terminal, although standard input and output are one"},
			&ucli.BoolFlag{Name: "tty", Aliases: []string{"t"}, Usage: "allocate a terminal if standard input and output are one, which is the default"},
			&ucli.BoolFlag{Name: "interactive", Aliases: []string{"i"}, Usage: "pass standard input on, which is the default"},
			CredentialsFlag(), &ucli.DurationFlag{Name: "timeout", Value: 30 * time.Second, Usage: "give up connecting to a node after `DURATION`", Action: CheckTimeout})
	}
	run := func(ctx *ucli.Context) error { return RunSession(ctx, apps.Words{OfNodectl: true}) }
	return []*ucli.Command{
		{
			Name: "exec", Usage: "Run a command, or /bin/sh, in a container of a Compose service", ArgsUsage: "GROUP/SERVICE [COMMAND [ARG...]]",
			Description: "sudo nodectl exec shop/web\nsudo nodectl exec --user postgres shop/db pg_dump shop >shop.sql",
			Flags:       flags(), Action: run,
		}, {
			Name: "run", Usage: "Run a command in a one-off container with the settings of a Compose service", ArgsUsage: "GROUP/SERVICE [COMMAND [ARG...]]",
			Description: "sudo nodectl run shop/web ./manage createsuperuser",
			Flags:       flags(&ucli.StringFlag{Name: "entrypoint", Usage: "run `PROGRAM` instead of the service's entrypoint; '' for none"}), Action: run,
		},
	}
}

// RunSession is the action of exec and run. Its first operand is GROUP/SERVICE.
func RunSession(ctx *ucli.Context, words apps.Words) error {
	name, service, _ := strings.Cut(ctx.Args().First(), "/")
	if registry.CheckName(name) != nil || strings.Trim(service, ".") == "" {
		return cli.Usagef("name a service as GROUP/SERVICE, such as shop/web; 'nodectl group list' shows the groups")
	}
	request, err := sessionRequest(ctx)
	if err != nil {
		return err
	}
	route := nodeapi.Exec
	if ctx.Command.Name == "run" {
		route = nodeapi.Run
	}
	node, conn, err := ConnectSession(ctx, words, name, service, route)
	if err != nil {
		return cli.ExitWith(exitNoStatus, err)
	}
	untilSignal, stop := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
	defer stop()
	status, err := console.Run(untilSignal, conn, request)
	if err != nil {
		return cli.ExitWith(exitNoStatus, errors.New(OneLine(node+": "+err.Error())))
	}
	if status != 0 {
		return cli.Exit(status)
	}
	return nil
}

func sessionRequest(ctx *ucli.Context) (console.Request, error) {
	r := console.Request{Command: ctx.Args().Tail(), User: ctx.String("user"), Dir: ctx.String("workdir")}
	if ctx.IsSet("workdir") && !strings.HasPrefix(r.Dir, "/") {
		return r, cli.Usagef("--workdir takes an absolute path")
	}
	for _, variable := range repeated.Of(ctx, "env") {
		name, value, hasValue := strings.Cut(variable, "=")
		if !hasValue {
			value, hasValue = os.LookupEnv(name)
		}
		if name == "" || !hasValue {
			return r, cli.Usagef("--env takes NAME=VALUE, or the name of a variable that is set here")
		}
		r.Env = append(r.Env, name+"="+value)
	}
	switch {
	case len(r.Command) == 0:
	case r.Command[0] == "--":
		r.Command = r.Command[1:]
	case strings.HasPrefix(r.Command[0], "-"):
		return r, cli.Usagef("options come before the service; to pass %s to the container, write -- before it", r.Command[0])
	}
	if len(r.Command) == 0 && ctx.Command.Name == "exec" {
		r.Command = []string{"/bin/sh"}
	}
	if ctx.IsSet("entrypoint") {
		r.Entrypoint = []string{ctx.String("entrypoint")} // the engine takes [""] for none
	}
	r.Terminal = !ctx.Bool("no-tty") && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd()))
	return r, nil
}

// ConnectSession asks one node after the other, and tries the next route only if all say that they lack the service.
// Nothing has started when it returns.
func ConnectSession(ctx *ucli.Context, words apps.Words, name, service string, routes ...nodeapi.Route[nodeapi.Service, nodeapi.None]) (node string, conn io.ReadWriteCloser, err error) {
	access, err := sessionAccess(ctx, name)
	if err != nil {
		return "", nil, err
	}
	nodes, err := sessionNodes(ctx, name, service)
	if err != nil {
		return "", nil, err
	}
	for _, route := range routes {
		var failures []string
		for _, n := range nodes {
			conn, err := route.Open(ctx.Context, nodeapi.HTTP{Access: access}, n, ctx.Duration("timeout"), nodeapi.Service{Group: name, Name: service})
			switch {
			case err == nil:
				return n.Name, conn, nil
			case errors.Is(err, errcode.Elsewhere):
			default:
				failures = append(failures, OneLine(n.Name+": "+err.Error()))
			}
		}
		if len(failures) > 0 {
			return "", nil, fmt.Errorf("cannot reach %s/%s:\n  %s", name, service, strings.Join(failures, "\n  "))
		}
	}
	if ctx.IsSet("node") {
		return "", nil, fmt.Errorf("%s does not run %s/%s; see %s", ctx.String("node"), name, service, words.Quote("status", name))
	}
	advice := "or name one with --node"
	if ctx.Command.Name == "exec" {
		advice = "and if its container keeps exiting, use 'run' instead of 'exec'"
	}
	return "", nil, fmt.Errorf("no node runs %s/%s, of those that are up; see %s, %s", name, service, words.Quote("status", name), advice)
}

// sessionAccess spares other roles a refusal from every node. It is the nodes that decide.
func sessionAccess(ctx *ucli.Context, name string) (local.Access, error) {
	denied := fmt.Errorf("permission denied: this needs the role operator, or credentials from 'nodectl credentials NAME --group %s --exec'", name)
	return accessIf(ctx, denied, func(leaf *x509.Certificate) bool {
		return pki.HasRole(leaf, layout.Exec) && slices.Contains(leaf.Subject.OrganizationalUnit, name)
	})
}

// sessionNodes needs no quorum. A node that is down may still run a database that has moved, so it must be named.
func sessionNodes(ctx *ucli.Context, name, service string) ([]registry.Node, error) {
	var entries []registry.Entry
	err := CallStore(ctx, ctx.Duration("timeout"), func(call context.Context, store *clientv3.Client) (err error) {
		entries, err = apps.NodesByService(call, store, name, service)
		return err
	})
	if err != nil {
		return nil, err
	}
	if ctx.IsSet("node") {
		return ChooseNodes(entries, nil, []string{ctx.String("node")})
	}
	return nodesOf(lists.Filter(entries, func(e registry.Entry) bool { return e.Status != nil })), nil
}
