package runc

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// controls are the verbs for containers that run.
func controls(c *cli.Call) []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "pause", Usage: "Suspend all processes of a container", ArgsUsage: "ID", Description: "runc pause web",
			Action: withID(func(ctx *ucli.Context, id string) error { return containers(ctx).Pause(id) }),
		}, {
			Name: "resume", Usage: "Resume a paused container", ArgsUsage: "ID", Description: "runc resume web",
			Action: withID(func(ctx *ucli.Context, id string) error { return containers(ctx).Resume(id) }),
		}, {
			Name: "ps", Usage: "List the processes of a container", ArgsUsage: "ID [OPTION OF ps...]", Description: "runc ps web -o pid,args",
			Flags:  []ucli.Flag{&ucli.StringFlag{Name: "format", Aliases: []string{"f"}, Value: "table", Usage: "`FORMAT`: table or json"}},
			Action: func(ctx *ucli.Context) error { return processes(c, ctx) },
		}, {
			Name: "events", Usage: "Stream a container's resource usage and OOM events as JSON", ArgsUsage: "ID", Description: "runc events --stats web",
			Flags: []ucli.Flag{
				&ucli.DurationFlag{Name: "interval", Value: defaultInterval, Usage: "sampling interval, as `TIME`"},
				&ucli.BoolFlag{Name: "stats", Usage: "once"},
			},
			Action: withID(func(ctx *ucli.Context, id string) error { return events(c, ctx, id) }),
		}, {
			Name: "update", Usage: "Update the resource limits of a container", ArgsUsage: "ID", Description: "runc update --memory 512m web",
			Flags:  updateFlags(),
			Action: withID(update),
		}, {
			Name: "features", Usage: "Print the runtime's features as JSON", Description: "runc features",
			Action: func(*ucli.Context) error {
				encoder := json.NewEncoder(c.Out)
				encoder.SetIndent("", "    ")
				return encoder.Encode(runtime.Features())
			},
		},
	}
}

func processes(c *cli.Call, ctx *ucli.Context) error {
	if ctx.NArg() == 0 {
		return cli.Usagef("missing container ID")
	}
	pids, err := containers(ctx).Processes(ctx.Args().First())
	if err != nil {
		return err
	}
	if ctx.String("format") == "json" {
		return json.NewEncoder(c.Out).Encode(pids)
	}
	arguments := ctx.Args().Tail()
	if len(arguments) == 0 {
		arguments = []string{"-ef"}
	}
	out, err := exec.Command("ps", arguments...).Output()
	if err != nil {
		return cli.Cannot("run", "ps", err)
	}
	lines := strings.SplitAfter(string(out), "\n")
	at := slices.Index(strings.Fields(lines[0]), "PID")
	if at < 0 {
		return cli.Usagef("the output of ps has no PID column; add -o pid")
	}
	fmt.Fprint(c.Out, lines[0])
	for _, line := range lines[1:] {
		fields := strings.Fields(line)
		if len(fields) <= at {
			continue
		}
		if pid, err := strconv.Atoi(fields[at]); err == nil && slices.Contains(pids, pid) {
			fmt.Fprint(c.Out, line)
		}
	}
	return nil
}
