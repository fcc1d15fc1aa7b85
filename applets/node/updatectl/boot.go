package updatectl

import (
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/update/gate"
)

// bootCommand is for the image's units, health checks and validators.
func bootCommand() *ucli.Command {
	timeout := []ucli.Flag{&ucli.DurationFlag{Name: "timeout", Usage: "give up after `DURATION`", DefaultText: "from HEALTH_TIMEOUT"}}
	return &ucli.Command{Name: "boot", Hidden: true, Usage: "Steps of the boot, run by systemd", Subcommands: append([]*ucli.Command{
		{
			Name: "begin", Usage: "Scrub a new root, or re-arm the boot counter of a good one",
			Action: func(*ucli.Context) error { return gate.Begin() },
		}, {
			Name: "gate", Usage: "Wait until the node is healthy", Flags: timeout,
			Action: func(c *ucli.Context) error { return gate.Pass(c.Context, c.Duration("timeout")) },
		}, {
			Name: "watchdog", Usage: "Fail if the boot of a new version hangs", Flags: timeout,
			Action: func(c *ucli.Context) error { return gate.Watchdog(c.Context, c.Duration("timeout")) },
		}, {
			Name: "end", Usage: "Record an orderly shutdown and what was working",
			Action: func(c *ucli.Context) error { return gate.End(c.Context) },
		}, {
			Name: "running", Usage: "Fail if a unit is enabled and not active", ArgsUsage: "UNIT...",
			Action: func(c *ucli.Context) error { return gate.Running(c.Context, c.Args().Slice()...) },
		}, {
			Name: "check-kvd", Usage: "Validate kvd's environment file", ArgsUsage: "FILE",
			Action: func(c *ucli.Context) error { return gate.CheckStoreSettings(c.Args().First()) },
		},
	}, extensionSteps()...)}
}
