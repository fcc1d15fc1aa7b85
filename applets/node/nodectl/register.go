//go:build !client

package nodectl

import (
	"os"
	"os/exec"
	"slices"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func registerCommands(c *cli.Call) []*ucli.Command {
	hasCommand := slices.Contains(c.Args, "--") // BEFORE the options are reordered
	var r discovery.Registration
	text := func(to *string, name, usage string) ucli.Flag {
		return &ucli.StringFlag{Name: name, Destination: to, Usage: usage}
	}
	return []*ucli.Command{{
		Name: "register", Usage: "Register a service of this node until the next boot, or while a command runs", ArgsUsage: "NAME [-- COMMAND...]",
		Description: "sudo nodectl services register db --port 5432 --unit postgres.service\nsudo nodectl services register web --port 8080 --check 'http /healthz' -- /opt/bin/web",
		Flags: []ucli.Flag{
			text(&r.Port, "port", "the `PORT` that it listens on (required)"),
			text(&r.Protocol, "protocol", "`PROTOCOL`: tcp or udp (default: tcp)"),
			text(&r.Address, "address", "its `ADDRESSES`, separated by commas (default: the node's)"),
			text(&r.Check, "check", "`CHECK`: tcp, 'http PATH', 'https PATH', 'exec COMMAND' or none (default: tcp; none for udp)"),
			text(&r.Interval, "interval", "`DURATION` between checks (default: 5s)"),
			text(&r.Timeout, "timeout", "`DURATION` that a check may take (default: 5s)"),
			text(&r.Failures, "failures", "deregister after `N` failures in a row (default: 2)"),
			text(&r.Drain, "drain", "`DURATION` that clients get to notice a withdrawal (default: 5s)"),
			text(&r.Unit, "unit", "register only while `UNIT` is active"),
		},
		Action: func(ctx *ucli.Context) error {
			if ctx.NArg() > 1 && !hasCommand {
				return cli.Usagef("unexpected operand %q: quote a check that has spaces, and put -- before a command", ctx.Args().Get(1))
			}
			return registerService(r, ctx.Args().Slice())
		},
	}, {
		Name: "deregister", Usage: "Undo 'nodectl services register'", ArgsUsage: "NAME", Description: "sudo nodectl services deregister db",
		Flags: []ucli.Flag{&ucli.UintFlag{Name: "port", Usage: "only this `PORT`", DefaultText: "all"}},
		Action: func(ctx *ucli.Context) error {
			port := ctx.Uint("port")
			if ctx.NArg() != 1 || port > 65535 || ctx.IsSet("port") && port == 0 {
				return cli.Usagef("give one service name and, optionally, a port from 1 to 65535")
			}
			return onlyHere(discovery.Deregister(local.FindRoot(), ctx.Args().First(), uint16(port)))
		},
	}}
}

// registerService becomes the command, if there is one, so that signals and the exit status
// are the command's own.
func registerService(r discovery.Registration, args []string) error {
	if len(args) == 0 || r.Port == "" {
		return cli.Usagef("give a service name and --port")
	}
	root := local.FindRoot()
	if _, err := os.Stat(root.Path(local.ConfigFile)); err != nil { // with it, the node is about to join
		if _, err := root.State(); err != nil {
			return onlyHere(err)
		}
	}
	r.Name, args = args[0], args[1:]
	if len(args) == 0 {
		return discovery.Register(root, r)
	}
	program, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	r.PID = os.Getpid()
	if err := discovery.Register(root, r); err != nil {
		return err
	}
	return cli.Cannot("run", program, syscall.Exec(program, args, os.Environ()))
}

func prepareDNS(*ucli.Context) error { return discovery.PrepareResolver(local.FindRoot()) }
