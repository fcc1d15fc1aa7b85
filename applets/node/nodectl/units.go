//go:build !client

package nodectl

import (
	"os/signal"
	"syscall"

	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// trial is the process that noded starts to change the node.
func (g groupVerbs) trial(ctx *ucli.Context) (err error) {
	root := local.FindRoot()
	node := provision.InDirectory(string(root), g.Err)
	if root == "/" {
		if node, err = provision.Local(g.Err); err != nil {
			return err
		}
	}
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // the config may restart noded
	if name := ctx.Args().First(); name != "" {    // the timer of a Compose project's trial
		_, err := node.Project(name).RevertGroups("reverted on the node by its timer")
		return err
	}
	return follower.Serve(ctx.Context, node, g.In, g.Out)
}

func guardLock(c *cli.Call, ctx *ucli.Context) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	name := ctx.Args().First()
	running, stop := signal.NotifyContext(ctx.Context, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	log := logrus.New()
	log.Out, log.Formatter = c.Err, &logrus.TextFormatter{DisableTimestamp: true}
	return discovery.GuardLock(running, local.FindRoot(), name, log.WithField("lock", name))
}
