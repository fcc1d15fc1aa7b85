// Package nodectl is the applet nodectl: the machine itself, seen and steered by its
// operator and by the units of its boot.
package nodectl

import (
	"encoding/json"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cli/verb"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/node/slots"
)

// Main runs the verb that the call names.
func Main(c *cli.Call) error { return Run(c, nil) }

// Run is Main with the applets of the image, which `config check` needs to know.
func Run(c *cli.Call, applets cli.Table) error {
	app := &ucli.App{
		Usage:       "Inspect and manage this node",
		Description: "nodectl status\nnodectl health --wait 1m",
		Commands: slices.Concat([]*ucli.Command{
			{
				Name: "status", Usage: "Show the running version and the other boot entries", Description: "nodectl status -o json",
				Flags:  []ucli.Flag{&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "output `FORMAT`: text or json"}},
				Action: func(ctx *ucli.Context) error { return status(c, ctx.String("output")) },
			}, {
				Name: "health", Usage: "Run the health checks; fails if any check fails", Description: "nodectl health --wait 5m",
				Flags:  []ucli.Flag{&ucli.DurationFlag{Name: "wait", Usage: "retry until all checks pass or `DURATION` has elapsed"}},
				Action: func(ctx *ucli.Context) error { return checkHealth(c, ctx.Duration("wait")) },
			}, {
				Name: "bless", Usage: "Mark this boot as good (run by corebox-bless.service)", Description: "nodectl bless",
				Action: func(*ucli.Context) error { return bless(c) },
			}, {
				Name: "fallback", Usage: "Roll back from an unhealthy slot, if a reboot can help (run by corebox-fallback.service)", Description: "nodectl fallback",
				Action: func(*ucli.Context) error { return fallBack(c) },
			}, {
				Name: "scrub", Usage: "Read the whole root file system so that dm-verity verifies every block", Description: "nodectl scrub",
				Action: func(*ucli.Context) error { return scrubRoot(c) },
			}, {
				Name: "resolv", Usage: "Write resolv.conf from the network's DNS servers (run by corebox-resolv.service)", Description: "nodectl resolv",
				Action: func(*ucli.Context) error { return writeResolv() },
			},
			reportCommand(c),
			kernelArgumentsCommand(c),
		},
			provisionCommands(c, applets),
			recoveryCommands(c),
			clusterCommands(c),
			discoveryCommands(c),
			groupCommands(c, applets),
			secretCommands(c),
		),
	}
	c.Args = optionsAnywhere(app, c.Args)
	return verb.Run(c, app)
}

func status(c *cli.Call, format string) error {
	s, err := slots.Read()
	if err != nil {
		return err
	}
	if s.Arguments, err = slots.ReadArguments(); err != nil {
		return err
	}
	switch format {
	case "json":
		return json.NewEncoder(c.Out).Encode(s)
	case "text":
	default:
		return cli.Usagef("unknown output format %q: use text or json", format)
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

func writeResolv() error {
	return resolv.Update("/")
}
