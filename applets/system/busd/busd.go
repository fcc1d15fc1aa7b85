// Package busd is the applet busd, the D-Bus system bus.
package busd

import (
	"context"
	"errors"
	"net"
	"os/signal"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/idle"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/node/bus"
)

// Main serves the socket that systemd passes, until it is signalled.
func Main(c *cli.Call) error {
	var prepare bool
	o := c.Options("", "systemctl start dbus.service")
	o.ShortHelp()
	o.Flag(&prepare, 0, "prepare-for-shutdown", "announce a shutdown on the running bus, and wait for its inhibitor locks (run by corebox-inhibitors.service)")
	operands, err := o.Parse()
	if err != nil {
		return err
	} else if len(operands) > 0 {
		return cli.Usagef("cannot use operand %q; see '%s --help'", operands[0], c.Name)
	}
	if prepare {
		return bus.PrepareForShutdown(context.Background(), bus.SystemAddress)
	}
	var listener *net.UnixListener
	if listeners, err := activation.Listeners(); err == nil && len(listeners) == 1 {
		listener, _ = listeners[0].(*net.UnixListener)
	}
	if listener == nil {
		return errors.New("cannot serve without a socket from systemd; start dbus.socket")
	}
	log := logrus.New()
	log.Out, log.Formatter = c.Err, &logrus.TextFormatter{DisableTimestamp: true}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	b := bus.ForNode(session.Files("/"), log)
	if err := b.Provide(ctx); err != nil {
		return err
	}
	if _, err := daemon.SdNotify(true, daemon.SdNotifyReady); err != nil {
		return cli.Cannot("notify", "systemd", err)
	}
	go idle.Tend(ctx)
	return b.Serve(ctx, listener)
}
