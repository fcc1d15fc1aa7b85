//go:build !client

package nodectl

import (
	"fmt"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func stateCommand(c configVerbs) *ucli.Command {
	return &ucli.Command{
		Name: "state", Usage: "Repair, trim or unlock STATE, the file system at /var", Description: "sudo nodectl state repair",
		Subcommands: append([]*ucli.Command{
			{
				Name: "repair", Usage: "Run e2fsck and accept all of its repairs; STATE must not be in use", Description: "sudo nodectl state repair",
				Action: c.onNode(0, c.repairState),
			}, {
				Name: "trim", Usage: "Discard the unused blocks of STATE and the data disks (run weekly by corebox-trim.service)", Description: "sudo nodectl state trim",
				Action: c.onNode(0, c.trim),
			},
		}, c.encryptionCommands()...),
	}
}

func (c configVerbs) repairState(ctx *ucli.Context, _ *provision.Node) error {
	if err := boot.RepairState(ctx.Context, steadfast{c.Call}); err != nil {
		return err
	}
	_, err := fmt.Fprintln(c.Out, "STATE is clean; files that lost their names are in /var/lost+found. Run 'sudo reboot' to use it")
	return err
}

// A steadfast writer shows output at once, and does not end a repair when its reader is gone.
type steadfast struct{ *cli.Call }

func (s steadfast) Write(p []byte) (int, error) {
	_, _ = s.Out.Write(p)
	_ = s.Out.Flush()
	return len(p), nil
}
