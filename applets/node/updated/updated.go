// Package updated is the applet updated, the daemon that keeps a node's OS current.
package updated

import (
	"context"
	"errors"
	"os/signal"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/idle"
	"github.com/corebox-os/corebox/pkg/update/agent"
)

// restingStatus is the exit status after which systemd starts the daemon only on demand.
const restingStatus = 3

// Main runs the daemon until it is signalled, or has nothing to do.
func Main(c *cli.Call) error {
	var check bool
	o := c.Options("[FILE]", "updated\nupdated --check-config update.conf")
	o.ShortHelp()
	o.Flag(&check, 0, "check-config", "validate FILE, or this node's update settings, and exit")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case check && len(operands) <= 1:
		return agent.CheckConfig(append(operands, "")[0])
	case len(operands) > 0:
		return cli.Usagef("cannot use operand %q; see '%s --help'", operands[len(operands)-1], c.Name)
	}
	log := logrus.New()
	log.Out, log.Formatter = c.Err, &logrus.TextFormatter{DisableTimestamp: true}
	options, err := agent.NodeOptions(log)
	if err != nil {
		return err
	}
	if listeners, _ := activation.Listeners(); len(listeners) == 1 { // without one it makes its own, and never rests
		options.Listener = listeners[0]
	}
	options.Ready = func() {
		if _, err := daemon.SdNotify(true, daemon.SdNotifyReady); err != nil {
			log.WithError(err).Warn("cannot notify systemd")
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	go idle.Tend(ctx)
	err = agent.Run(ctx, options)
	if errors.Is(err, agent.ErrResting) {
		return cli.Exit(restingStatus)
	}
	return err
}
