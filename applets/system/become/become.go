// Package become is the applet become: sudo's part on a node where no file is setuid.
package become

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/login/become"
	"github.com/corebox-os/corebox/pkg/login/session"
)

const defaultSocket = "/run/corebox/become.sock"

// Main asks for a command to be run as somebody else or, for systemd, answers that.
func Main(c *cli.Call) error {
	request := become.Request{User: "root"}
	socket, root, group, isServer := defaultSocket, "/", "wheel", false
	o := c.Options("[COMMAND [ARGUMENT...]]", "become\nbecome systemctl restart boxd\nbecome -u nobody id")
	o.ShortHelp()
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
	result, err := ask(c, socket, request)
	if err != nil {
		return cli.ExitWith(max(result.Code, cli.ExitFailure), fmt.Errorf("cannot become %s: %w", request.User, err))
	}
	return cli.Exit(result.Code)
}

// ask sends a request with what the command inherits from this process, and prints the answer.
func ask(c *cli.Call, socket string, request become.Request) (become.Result, error) {
	request.Environ = os.Environ()
	request.Dir, _ = os.Getwd() // the server takes "" as /
	request.Umask = syscall.Umask(0o777)
	syscall.Umask(request.Umask)
	result, err := become.Ask(socket, request)
	for warning := range strings.Lines(result.Warnings) {
		fmt.Fprint(os.Stderr, "sudo: ", warning)
	}
	fmt.Fprint(c.Out, result.Output)
	return result, err
}
