//go:build !client

// Package nodectl is the applet nodectl: the machine itself, seen and steered by its
// operator and by the units of its boot.
package nodectl

import (
	"encoding/json"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/update/slots"
)

// Main runs the verb that the call names.
func Main(c *cli.Call) error { return Run(c, nil) }

// Run is Main with the applets of the image, which `config check` needs to know.
func Run(c *cli.Call, applets cli.Table) error {
	app := newApp(c, applets)
	c.Args = verb.OptionsAnywhere(app, c.Args, "exec", "run")
	return ctl.ExplainHost(verb.Run(c, app))
}

func newApp(c *cli.Call, applets cli.Table) *ucli.App {
	app := &ucli.App{
		Usage:       "Inspect and manage this node and its cluster",
		Description: "nodectl status\nnodectl health --wait 1m\nnodectl nodes -o json",
		Commands: slices.Concat(
			ctl.Section("This node",
				statusCommands(c),
				provisionCommands(c, applets),
				[]*ucli.Command{kernelArgumentsCommand(c), firewallCommand(c)},
			),
			ctl.Section("Recovery",
				recoveryCommands(c),
				[]*ucli.Command{scrubCommand(c), reportCommand(c)},
			),
			ctl.Section("Cluster",
				clusterCommands(c),
				installCommands(c, applets),
				[]*ucli.Command{loginsCommand(c, applets), installHelperCommand(c), replaceCommand(c, applets), upgradeCommand(c), upgradeTimerCommand(c), netbootCommand(c, applets)},
			),
			ctl.Section("Workloads",
				groupCommands(c, applets),
				[]*ucli.Command{kubernetesCommand(c, applets)},
				discoveryCommands(c),
				lockCommands(c),
				secretCommands(c),
				inspectCommands(c),
				ctl.SessionCommands(),
			),
			unitCommands(c),
			[]*ucli.Command{queryCommand(c), {Name: follower.HelperVerb, Hidden: true, Action: newGroupVerbs(c, applets).trial}},
		),
	}
	requireNode(app, "status", "health", "scrub", "report", "init", "join", "leave", "recover", "cluster", "bless", "fallback", "resolv", "dhcp-hostname")
	withContexts(c, app)
	ctl.RefuseOperands(app.Commands)
	ctl.NameEvents("", app.Commands)
	return app
}

func statusCommands(c *cli.Call) []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "status", Usage: "Show the running version and the other boot entries", Description: "nodectl status -o json",
			Flags:  []ucli.Flag{ctl.FormatFlag()},
			Action: func(ctx *ucli.Context) error { return status(c, ctx.String("output")) },
		}, {
			Name: "health", Usage: "Run the health checks; fails if any check fails", Description: "nodectl health --wait 5m",
			Flags:  []ucli.Flag{&ucli.DurationFlag{Name: "wait", Usage: "retry until all checks pass or `DURATION` has elapsed"}, ctl.FormatFlag()},
			Action: func(ctx *ucli.Context) error { return showHealth(c, ctx) },
		},
	}
}

func scrubCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "scrub", Usage: "Read the whole root file system so that dm-verity verifies every block", Description: "nodectl scrub",
		Action: func(*ucli.Context) error { return scrubRoot(c) },
	}
}

// unitCommands are left out of the help, because only the image's units run them.
func unitCommands(c *cli.Call) []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "bless", Hidden: true, Usage: "Mark this boot as good (run by corebox-bless.service)", Description: "nodectl bless",
			Action: func(*ucli.Context) error { return bless(c) },
		}, {
			Name: "fallback", Hidden: true, Usage: "Roll back from an unhealthy slot, if a reboot can help (run by corebox-fallback.service)", Description: "nodectl fallback",
			Action: func(*ucli.Context) error { return fallBack(c) },
		}, {
			Name: "resolv", Hidden: true, Usage: "Write resolv.conf from the network's DNS servers (run by corebox-resolv.service)", Description: "nodectl resolv",
			Action: func(*ucli.Context) error { return resolv.Update("/") },
		},
	}
}

func status(c *cli.Call, format string) error {
	s, err := slots.Read()
	if err != nil {
		return err
	}
	if s.Arguments, err = slots.ReadArguments(); err != nil {
		return err
	}
	if format == "json" {
		return json.NewEncoder(c.Out).Encode(s)
	}
	fmt.Fprintf(c.Out, "running  %s\n", s.Running)
	for _, version := range s.Others {
		fmt.Fprintf(c.Out, "other    %s\n", version)
	}
	for _, version := range s.Failed {
		fmt.Fprintf(c.Out, "failed   %s\n", version)
	}
	if note := s.Note(); note != "" {
		fmt.Fprintln(c.Out, note)
	}
	if s.Arguments != nil {
		return printArguments(c, *s.Arguments)
	}
	return nil
}
