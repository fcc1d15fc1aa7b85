// Package become is the applet become: sudo's part on a node where no file is setuid.
package become

import (
	"fmt"
	"net"
	"os"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/become"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/session"
)

const defaultSocket = "/run/corebox/become.sock"

// Main asks for a command to be run as somebody else or, for systemd, answers that.
func Main(c *cli.Call) error {
	request := become.Request{User: "root", Environ: os.Environ()}
	socket, root, group, isServer := defaultSocket, "/", "wheel", false
	o := c.Options("[COMMAND [ARGUMENT...]]", "become\nbecome systemctl restart boxd\nbecome -u nobody id")
	o.StopAtOperand()
	o.Value(&request.User, 'u', "user", "USER", "run as USER instead of root")
	o.Value(&socket, 0, "socket", "FILE", "socket of the become service")
	o.Flag(&isServer, 0, "serve", "serve one request on standard input (used by become@.service)")
	o.Value(&group, 0, "group", "GROUP", "with --serve: the group whose members are allowed")
	o.Value(&root, 0, "root", "DIR", "with --serve: read etc/passwd and etc/group below DIR")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if isServer {
		conn, err := net.FileConn(os.Stdin)
		if err != nil {
			return cli.Cannot("use", "standard input as a connection", err)
		}
		call, ok := conn.(*net.UnixConn)
		if !ok {
			return fmt.Errorf("cannot identify the caller: standard input is not a unix socket")
		}
		log := logrus.New()
		log.SetFormatter(&logrus.TextFormatter{DisableColors: true, DisableTimestamp: os.Getenv("JOURNAL_STREAM") != ""})
		return (&become.Server{Root: session.Files(root), Group: group, Log: log}).Serve(call)
	}
	request.Command = operands
	if request.Dir, err = os.Getwd(); err != nil {
		request.Dir = "/"
	}
	result, err := become.Ask(socket, request)
	if err != nil {
		return cli.ExitWith(max(result.Code, cli.ExitFailure), fmt.Errorf("cannot become %s: %w", request.User, err))
	}
	return cli.Exit(result.Code)
}
