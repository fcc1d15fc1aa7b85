//go:build !client

package nodectl

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/disk/clouddisk"
	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/node/hostclock"
	"github.com/corebox-os/corebox/pkg/node/hostname"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func provisionCommands(call *cli.Call, applets cli.Table) []*ucli.Command {
	c := configVerbs{call, ctl.AppletNames(applets)}
	return []*ucli.Command{
		c.command(),
		{
			Name: "reset", Usage: "Erase /var and the changes to /etc, and reboot as a new node", Description: "sudo nodectl reset --confirm web1",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "confirm", Usage: "the node's host `NAME`"},
				&ucli.BoolFlag{Name: "force", Usage: "also if that loses the data of other disks, or brings back removed SSH keys"},
			},
			Action: c.onNode(0, reset),
		},
		c.templateCommand(),
		c.fsckCommand(),
		c.growCommand(),
		// For the units of the boot.
		{Name: "check-instance", Hidden: true, Action: c.onNode(0, func(ctx *ucli.Context, n *provision.Node) error { return n.CheckInstance(ctx.Context) })},
		{Name: "provision", Hidden: true, Action: c.onNode(0, func(ctx *ucli.Context, n *provision.Node) error { return n.Boot(ctx.Context) })},
		{Name: "complete-first-boot", Hidden: true, Action: c.onNode(0, func(_ *ucli.Context, n *provision.Node) error { return n.Complete() })},
		{Name: "metadata", Hidden: true, Action: c.onNode(0, func(ctx *ucli.Context, n *provision.Node) error { return n.WriteMetadata(ctx.Context) })},
		{Name: "time-source", Hidden: true, Action: c.onNode(0, func(_ *ucli.Context, n *provision.Node) error { return n.WriteTimeSource() })},
		{Name: "host-clock", Hidden: true, Action: func(ctx *ucli.Context) error { return hostclock.Serve(os.Stdin, ctx.Args().First()) }},
		{Name: "disk-links", Hidden: true, Action: c.diskLinks},
		{Name: "assemble-raid", Hidden: true, Action: c.onNode(0, func(ctx *ucli.Context, n *provision.Node) error { return n.AssembleArrays(ctx.Context) })},
		{Name: "unlock-volumes", Hidden: true, Action: c.onNode(0, func(ctx *ucli.Context, n *provision.Node) error { return n.UnlockVolumes(ctx.Context) })},
		{Name: "dhcp-hostname", Hidden: true, Action: func(*ucli.Context) error { return hostname.Update() }},
		{Name: "reserve-store", Hidden: true, Action: c.onNode(0, reserveStore)},
		{Name: "commit-etc", Hidden: true, Action: c.onNode(0, func(*ucli.Context, *provision.Node) error { return etc.Default.Commit() })},
	}
}

// nodeCommands are the verbs of `nodectl config` that concern this node.
func (c configVerbs) nodeCommands(files, output ucli.Flag) []*ucli.Command {
	try := &ucli.DurationFlag{Name: "try", Usage: "revert after `DURATION` or a reboot, unless confirmed", Action: func(_ *ucli.Context, d time.Duration) error {
		if d < time.Second {
			return cli.Usagef("cannot try for less than a second")
		}
		return nil
	}}
	return []*ucli.Command{
		{
			Name: "show", Usage: "Print the applied config", Description: "sudo nodectl config show", Action: c.onNode(0, c.show),
		}, {
			Name: "diff", ArgsUsage: "[FILE]", Usage: "Show what applying FILE would change or, without FILE, the node's drift", Description: "sudo nodectl config diff web.bu",
			Flags: []ucli.Flag{files, output}, Action: c.onNode(1, c.diff),
		}, {
			Name: "apply", ArgsUsage: "FILE", Usage: "Replace the node's config", Description: "sudo nodectl config apply --try 2m web.bu",
			Flags: []ucli.Flag{files, output, try}, Action: c.onNode(1, c.apply),
		}, {
			Name: "confirm", Usage: "Keep the config applied with --try", Description: "sudo nodectl config confirm",
			Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "force", Usage: "keep a change of the firewall without a new SSH connection, as on the console"}},
			Action: c.onNode(0, confirm),
		}, {
			Name: "revert", Usage: "Undo the config applied with --try now", Description: "sudo nodectl config revert", Action: c.onNode(0, c.revert),
		},
	}
}

// onNode wraps a verb that takes at most so many operands and needs root on a node.
func (c configVerbs) onNode(most int, action func(*ucli.Context, *provision.Node) error) ucli.ActionFunc {
	return ctl.Counted(0, most, func(ctx *ucli.Context) error {
		n, err := provision.Local(c.Err)
		if err != nil {
			return err
		}
		signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // a config may cut off its own session
		return action(ctx, n)
	})
}

// diskLinks prints, for udev, the names that the cloud documents for a block device.
func (c configVerbs) diskLinks(ctx *ucli.Context) error {
	name := ctx.Args().First()
	links, err := clouddisk.Links("/sys/class/block/"+name, clouddisk.Device("/dev/"+name))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, strings.Join(links, " "))
	return err
}

// reserveStore does for a new data directory of kvd what init does for the one it finds.
func reserveStore(*ucli.Context, *provision.Node) error {
	const dir = "/var/lib/kvd"
	if err := os.MkdirAll(dir, 0o700); err != nil || quota.Check(dir) != nil {
		return err
	}
	return quota.Exempt(dir)
}

func reset(ctx *ucli.Context, n *provision.Node) error {
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	if ctx.String("confirm") != name {
		return cli.Usagef("cannot reset without --confirm %s: it erases all containers, volumes, kvd's data, homes, SSH keys and the keys of encrypted disks", name)
	}
	harms, err := n.CheckReset(ctx.Context)
	if err != nil {
		harms = append(harms, err.Error())
	}
	if len(harms) > 0 && !ctx.Bool("force") {
		return fmt.Errorf("cannot reset without --force:\n  %s", strings.Join(harms, "\n  "))
	}
	return n.Reset(ctx.Bool("force"))
}

func (c configVerbs) show(_ *ucli.Context, n *provision.Node) error {
	text, err := n.Document()
	if err == nil {
		_, err = c.Out.Write(text)
	}
	return err
}

func (c configVerbs) diff(ctx *ucli.Context, n *provision.Node) error {
	if !ctx.Args().Present() {
		return c.drift(ctx, n)
	}
	d, err := readDocument(ctx, 1)
	if err != nil {
		return err
	}
	changes, err := n.Diff(ctx.Context, d)
	if err != nil {
		return err
	}
	return ctl.PrintChanges(c.Call, ctx, changes, true)
}

func (c configVerbs) drift(ctx *ucli.Context, n *provision.Node) error {
	drift, err := n.Drift()
	if err != nil {
		return err
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(c.Out).Encode(drift)
	}
	for _, d := range drift {
		how := "differs"
		if d.Deleted {
			how = "deleted"
		}
		_, err = fmt.Fprintf(c.Out, "%s from the %-6s  %s\n", how, d.From, d.Path)
	}
	return err
}

func (c configVerbs) apply(ctx *ucli.Context, n *provision.Node) error {
	d, err := readDocument(ctx, 1)
	if err != nil {
		return err
	}
	trial := ctx.Duration("try")
	changes, err := n.Apply(ctx.Context, d, trial)
	if err != nil && changes == nil {
		return err
	}
	defer noteArguments(c.Call)
	if err = errors.Join(err, ctl.PrintChanges(c.Call, ctx, changes, false)); trial > 0 {
		_, _ = fmt.Fprintf(c.Err, "reverting in %v unless you run 'sudo nodectl config confirm'\n", trial)
	}
	if hint := n.RequireNewConnection(); hint != nil {
		_, _ = fmt.Fprintln(c.Err, hint)
	}
	return err
}

func confirm(ctx *ucli.Context, n *provision.Node) error {
	if err := n.RequireNewConnection(); err != nil && !ctx.Bool("force") {
		return fmt.Errorf("cannot confirm: %w", err)
	}
	return n.Confirm()
}

func (c configVerbs) revert(ctx *ucli.Context, n *provision.Node) error {
	changes, err := n.Revert()
	return errors.Join(err, ctl.PrintChanges(c.Call, ctx, changes, false))
}
