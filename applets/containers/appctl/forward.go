package appctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// maxForwardedPorts keeps the node's log of a session whole.
const maxForwardedPorts = 64

func (a *verbs) forwardCommand() *ucli.Command {
	return &ucli.Command{
		Name: "forward", ArgsUsage: "SERVICE [LOCAL:]PORT...", Usage: "Forward TCP ports from 127.0.0.1 to a service, until Ctrl-C; :PORT takes any free one",
		Description: "appctl forward db 5432\nappctl forward web 8080:80", Flags: accessFlags(), Action: ctl.Counted(3, 2+maxForwardedPorts, a.forward),
	}
}

// parsePorts returns the local port 0 for any that is free.
func parsePorts(operand string) (local, remote uint16, err error) {
	first, second, hasBoth := strings.Cut(operand, ":")
	if !hasBoth {
		second = first
	}
	first = cmp.Or(first, "0")
	from, badLocal := strconv.ParseUint(first, 10, 16)
	to, badRemote := strconv.ParseUint(second, 10, 16)
	if badLocal != nil || badRemote != nil || to == 0 {
		return 0, 0, cli.Usagef("%q is no TCP port; write PORT, LOCAL:PORT or :PORT, with numbers up to 65535", operand)
	}
	return uint16(from), uint16(to), nil
}

func listen(operand string) (apps.Port, error) {
	local, remote, err := parsePorts(operand)
	if err != nil {
		return apps.Port{}, err
	}
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(local)})
	if failure, is := errors.AsType[*os.SyscallError](err); is {
		err = fmt.Errorf("cannot listen on 127.0.0.1:%d: %w; choose another local port with LOCAL:%d, or any free one with :%[3]d", local, failure.Err, remote)
	}
	return apps.Port{Listener: listener, Remote: remote}, err
}

func (a *verbs) forward(ctx *ucli.Context) error {
	service := ctx.Args().Get(1)
	f := apps.Forward{Warnf: a.Warnf}
	for _, operand := range ctx.Args().Slice()[2:] {
		p, err := listen(operand)
		if err != nil {
			return err
		}
		defer func() { _ = p.Listener.Close() }() // Run may have closed it
		f.Ports = append(f.Ports, p)
	}
	var stop func()
	ctx.Context, stop = signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
	defer stop()
	f.Connect = func() (io.ReadWriteCloser, error) {
		_, conn, err := ctl.ConnectSession(ctx, a.Words, ctx.Args().First(), service, nodeapi.Forward)
		return conn, err
	}
	f.Ready = func() {
		for _, p := range f.Ports {
			a.Sayf("forwarding %s to %s:%d", p.Listener.Addr(), service, p.Remote)
		}
	}
	return f.Run(ctx.Context)
}
