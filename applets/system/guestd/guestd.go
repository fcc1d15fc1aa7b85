// Package guestd is the applet guestd, the guest agent for QEMU, Proxmox and libvirt.
package guestd

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"

	"github.com/corebox-os/corebox/applets/system/guestd/internal/guestagent"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/idle"
)

// Main serves the hypervisor until it is signalled or the port is unplugged.
func Main(c *cli.Call) error {
	o := c.Options("", "systemctl status qemu-guest-agent.service")
	o.ShortHelp()
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("cannot use operand %q; see '%s --help'", operands[0], c.Name)
	}
	port, err := guestagent.OpenPort(guestagent.PortPath)
	if errors.Is(err, syscall.EBUSY) {
		_, err := fmt.Fprintln(c.Out, "another guest agent has the port; leaving it to that one")
		return err
	}
	if err != nil {
		return cli.Cannot("open", guestagent.PortPath, err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(ctx, func() { _ = port.Close() })
	go idle.Tend(ctx)
	agent := guestagent.Local()
	err = agent.Serve(port)
	unplugged := errors.Is(err, syscall.ENODEV)
	if unplugged || ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, agent.Close())
}
