//go:build !client

package nodectl

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func (c configVerbs) fsckCommand() *ucli.Command {
	return &ucli.Command{
		Name: "fsck", Usage: "Check the file system of a data disk that is not mounted", ArgsUsage: "DEVICE",
		Description: "sudo nodectl fsck --repair /dev/disk/by-label/data",
		Flags:       []ucli.Flag{&ucli.BoolFlag{Name: "repair", Usage: "check all of it, and accept every repair, even one that loses data"}},
		Action:      c.onNode(1, c.fsck),
	}
}

func (c configVerbs) fsck(ctx *ucli.Context, n *provision.Node) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	device := ctx.Args().First()
	if _, err := os.Stat(device); err != nil {
		return cli.Cannot("check", device, err)
	}
	return n.CheckDisk(ctx.Context, device, ctx.Bool("repair"), steadfast{c.Call})
}

func (c configVerbs) growCommand() *ucli.Command {
	return &ucli.Command{
		Name: "grow", Usage: "Extend the mounted file system of a data disk that has been enlarged", ArgsUsage: "MOUNTPOINT|DEVICE",
		Description: "sudo nodectl grow /srv/data", Action: c.onNode(1, c.grow),
	}
}

func (c configVerbs) grow(ctx *ucli.Context, n *provision.Node) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	name := ctx.Args().First()
	before, after, err := n.GrowDisk(ctx.Context, name)
	switch {
	case err != nil:
		return fmt.Errorf("cannot grow %s: %w", name, err)
	case after > before:
		_, err = fmt.Fprintf(c.Out, "%s has grown from %d to %d MiB\n", name, before>>20, after>>20)
	default:
		_, err = fmt.Fprintf(c.Out, "%s stays at %d MiB, because no free space follows it; enlarge its disk first\n", name, after>>20)
	}
	return err
}

// trim goes on after a disk that fails.
func (c configVerbs) trim(*ucli.Context, *provision.Node) error {
	mounts, err := mountinfo.Self()
	problems := []error{err, c.trimOne("/var", "STATE")}
	for _, dir := range trimmable(mounts) {
		problems = append(problems, c.trimOne(dir, dir))
	}
	return errors.Join(problems...)
}

func (c configVerbs) trimOne(dir, name string) error {
	size, err := ext4.Trim(dir) // the same request for all file systems
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		_, err = fmt.Fprintf(c.Out, "the disk of %s does not support discard\n", name)
	case err == nil:
		_, err = fmt.Fprintf(c.Out, "trimmed %d MiB of %s\n", size>>20, name)
	}
	return err
}

func (c configVerbs) templateCommand() *ucli.Command {
	return &ucli.Command{
		Name: "template", Usage: "Remove the node's identity, keep its data, and power off, so that its disk can be cloned",
		Description: "sudo nodectl template --confirm web1",
		Flags:       []ucli.Flag{&ucli.StringFlag{Name: "confirm", Usage: "the node's host `NAME`"}},
		Action:      c.onNode(0, makeTemplate),
	}
}

func makeTemplate(ctx *ucli.Context, n *provision.Node) error {
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	if ctx.String("confirm") != name {
		return cli.Usagef("cannot make a template without --confirm %s: the node powers off, and loses its machine ID and SSH host keys", name)
	}
	return n.MakeTemplate()
}

// trimmable returns one writable mount point of each file system on a disk, except for STATE.
func trimmable(mounts []mountinfo.Mount) (dirs []string) {
	seen := map[uint64]bool{}
	for _, m := range mounts {
		seen[m.Device] = seen[m.Device] || m.Path == "/var"
	}
	for _, m := range mounts {
		writable := slices.Contains(strings.Split(m.Options, ","), "rw")
		if writable && !seen[m.Device] && slices.Contains([]string{"ext4", "xfs", "btrfs"}, m.Type) {
			seen[m.Device] = true
			dirs = append(dirs, m.Path)
		}
	}
	return dirs
}
