//go:build !client

package nodectl

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/update/health"
)

func (c configVerbs) mirrorCommand() *ucli.Command {
	return &ucli.Command{
		Name: "mirror", Usage: "Show the disks of a mirrored boot disk, or replace one", Description: "nodectl mirror\nsudo nodectl mirror add /dev/sdb",
		Flags: []ucli.Flag{ctl.FormatFlag()}, Action: c.showMirror,
		Subcommands: []*ucli.Command{{
			Name: "add", Usage: "Make DISK the second disk of a degraded mirror", ArgsUsage: "DISK",
			Description: "sudo nodectl mirror add /dev/sdb\nsudo nodectl mirror add --erase --confirm sdb /dev/sdb",
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "erase", Usage: "erase the data on the disk"},
				&ucli.StringFlag{Name: "confirm", Usage: "the disk's `NAME` again; required with --erase"},
			},
			Action: c.onNode(1, c.addToMirror),
		}},
	}
}

func (c configVerbs) showMirror(ctx *ucli.Context) error {
	status, mirrored := health.ReadMirror()
	if !mirrored {
		return errors.New("the boot disk is not mirrored; boot_device.mirror in the config of a first boot does that")
	}
	rows := [][]string{{"DISK", "STATE", "PROBLEM"}}
	for _, d := range status.Disks {
		rows = append(rows, []string{d.Path, string(d.State), ctl.OneLine(d.Problem)})
	}
	if err := ctl.PrintRows(c.Out, ctx, status, rows); err != nil {
		return err
	}
	return status.Problem()
}

func (c configVerbs) addToMirror(ctx *ucli.Context, n *provision.Node) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	device := ctx.Args().First()
	path, err := filepath.EvalSymlinks(device)
	if err != nil {
		return cli.Cannot("add", device, err)
	}
	erase := ctx.Bool("erase")
	if erase != (ctx.String("confirm") == filepath.Base(path)) {
		return cli.Usagef("to erase %s, pass --erase --confirm %s", device, filepath.Base(path))
	}
	if err := n.AddMirrorDisk(ctx.Context, device, erase); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Out, "%s is in the mirror; 'nodectl mirror' shows when it has all the data\n", device)
	return err
}

// openMirrorCommand is for init.
func openMirrorCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "open-mirror", Hidden: true, Flags: []ucli.Flag{&ucli.StringFlag{Name: "root"}, &ucli.BoolFlag{Name: "wait"}, &ucli.BoolFlag{Name: "catch-up"}},
		Action: func(ctx *ucli.Context) error {
			outcome, err := provision.StartMirror(ctx.Context, ctx.String("root"), ctx.Args().First(), ctx.Bool("wait"), ctx.Bool("catch-up"))
			if err == nil {
				_, err = fmt.Fprintln(c.Out, outcome)
			}
			return err
		},
	}
}

func checkMirror(context.Context) error {
	status, _ := health.ReadMirror() // init adds this check only for a mirror
	return status.Problem()
}
