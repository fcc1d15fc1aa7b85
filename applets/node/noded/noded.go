// Package noded is the applet noded, the daemon of a node that is in a cluster.
package noded

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/applets/tables/inventory"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/idle"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/fleet/gitsync"
	"github.com/corebox-os/corebox/pkg/noded/agent"
)

// exitAlone tells noded.service not to restart: systemd checks its conditions only at the first start.
const exitAlone = 3

// Main runs the daemon until it is signalled.
func Main(c *cli.Call) error {
	var check, closeTunnel, verbose bool
	o := c.Options("[FILE]", "noded\nnoded --check-config cluster.conf")
	o.ShortHelp()
	o.Flag(&check, 0, "check-config", "validate FILE, a cluster.conf or noded.conf, and exit; default: this node's cluster.conf")
	o.Flag(&closeTunnel, 0, "close-tunnel", "drop the traffic that belongs in the tunnel between the nodes, and exit; each boot does this")
	o.Flag(&verbose, 0, "debug", "log debug messages")
	operands, err := o.Parse()
	root, isTry := local.FindRoot(), slices.Equal(operands, []string{gitsync.TryOperand})
	switch {
	case err != nil:
		return err
	case check && len(operands) <= 1:
		return agent.CheckConfig(append(operands, root.Path(local.ConfigFile))[0])
	case len(operands) > 0 && !isTry:
		return cli.Usagef("unexpected operand %q; see '%s --help'", operands[len(operands)-1], c.Name)
	case closeTunnel:
		return agent.CloseTunnel(root)
	}
	log := logrus.New()
	log.Out, log.Formatter = c.Err, &logrus.TextFormatter{DisableTimestamp: os.Getenv("JOURNAL_STREAM") != ""}
	if verbose {
		log.Level = logrus.DebugLevel
	}
	if isTry {
		return gitsync.ServeTry(context.Background(), c.In, c.Out, inventory.Names(), logrus.NewEntry(log))
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50) // the heap is small, and every node pays for it
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	go idle.Tend(ctx)
	err = agent.Run(ctx, root, inventory.Names(), logrus.NewEntry(log))
	if errors.Is(err, local.ErrAlone) {
		return cli.ExitWith(exitAlone, err)
	}
	return err
}
