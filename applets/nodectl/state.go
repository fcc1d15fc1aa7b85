//go:build !client

package nodectl

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/nodectl/internal/diagnosis"
	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/mountinfo"
	"github.com/corebox-os/corebox/pkg/node/health"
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

// checkCommand is for the files of health.d.
func checkCommand() *ucli.Command {
	state := func(judge func(health.State) error) ucli.ActionFunc {
		return func(*ucli.Context) error {
			s, err := health.ReadState()
			if err != nil {
				return err
			}
			return judge(s)
		}
	}
	return &ucli.Command{Name: "probe", Hidden: true, Subcommands: []*ucli.Command{
		{Name: "state-errors", Action: state(health.State.Damaged)},
		{Name: "state-space", Action: state(health.State.Full)},
		{Name: "mirror", Action: checkMirror},
		{Name: "mounts", Action: checkMounts},
		{Name: "network", Action: func(*ucli.Context) error { return health.Connected() }},
		{Name: "container-rules", Action: func(*ucli.Context) error { return provision.Firewall{Root: local.FindRoot()}.CheckEngine() }},
		{Name: "next-boot", Action: checkNextBoot},
	}}
}

func checkMounts(ctx *ucli.Context) error {
	units, err := diagnosis.ReadUnits(ctx.Context)
	if err != nil {
		return err
	}
	mounts, err := mountinfo.Self()
	if err != nil {
		return err
	}
	fstab, err := os.ReadFile("/etc/fstab")
	if err != nil && !os.IsNotExist(err) && !os.IsPermission(err) { // one with passwords is only for root's check
		return err
	}
	node := provision.Node{Root: "/"}
	missing := slices.Concat(node.LockedVolumes(), units.MissingMounts(), diagnosis.OffDisk(mounts), diagnosis.Unmounted(string(fstab), mounts))
	if len(missing) > 0 {
		return errors.New(strings.Join(missing, "; "))
	}
	return nil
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
