//go:build !client

package nodectl

import (
	"encoding/json"
	"fmt"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/slots"
)

func kernelArgumentsCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "kernel-arguments", Usage: "Show the kernel arguments of the config, and prepare the next boot to try new ones",
		Description: "sudo nodectl kernel-arguments\nsudo nodectl kernel-arguments --retry",
		Flags:       []ucli.Flag{&ucli.BoolFlag{Name: "retry", Usage: "give arguments that were reverted another boot"}, ctl.FormatFlag()},
		Action: configVerbs{Call: c}.onNode(0, func(ctx *ucli.Context, _ *provision.Node) error {
			a, err := slots.ApplyArguments(ctx.Bool("retry"))
			if err != nil {
				return err
			}
			if ctx.String("output") == "json" {
				return json.NewEncoder(c.Out).Encode(a)
			}
			return printArguments(c, a)
		}),
	}
}

func printArguments(c *cli.Call, a bootdisk.Arguments) error {
	text := fmt.Sprintf("kernel arguments: %v\n", a.Kept)
	if note := slots.ArgumentsNote(a); note != "" {
		text += note + "\n"
	}
	_, err := fmt.Fprint(c.Out, text)
	return err
}

// noteArguments tells the operator about kernel arguments that are not in effect for good.
func noteArguments(c *cli.Call) {
	a, err := slots.ReadArguments()
	if err == nil && a != nil && a.Status != bootdisk.Good {
		_, _ = fmt.Fprintln(c.Err, slots.ArgumentsNote(*a))
	}
}

func triesArguments() bool {
	a, err := slots.ReadArguments()
	return err == nil && a != nil && a.Status == bootdisk.Trial
}
