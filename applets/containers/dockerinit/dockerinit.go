// Package dockerinit is the applet docker-init: the first process of a container that was
// made with --init.
package dockerinit

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

// Main runs a program, passes signals on to it, buries processes that lost their parent, and
// ends as the program does.
func Main(c *cli.Call) error {
	o := c.Options("PROGRAM [ARGUMENT...]", "docker-init -- httpd -f")
	o.StopAtOperand()
	command, err := o.ParseSome("program")
	if err != nil {
		return err
	}
	path, err := cli.FindProgram(command[0])
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 64)
	signal.Notify(signals)
	cmd := &exec.Cmd{Path: path, Args: command, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Foreground: tty.Is(0)}
	if err := cmd.Start(); err != nil {
		return cli.CannotRun(path, err)
	}
	for s := range signals {
		switch s {
		case unix.SIGCHLD:
			if status, ended := bury(cmd.Process.Pid); ended {
				if status.Signaled() {
					return cli.Exit(128 + int(status.Signal()))
				}
				return cli.Exit(status.ExitStatus())
			}
		case unix.SIGURG, unix.SIGTTIN, unix.SIGTTOU: // Go's own, and those of having no terminal
		default:
			unix.Kill(cmd.Process.Pid, s.(syscall.Signal)) // it may have ended by now
		}
	}
	return nil
}

// bury takes note of all children that have ended and returns how the one that counts did.
func bury(pid int) (status unix.WaitStatus, ended bool) {
	for {
		var now unix.WaitStatus
		switch child, err := unix.Wait4(-1, &now, unix.WNOHANG, nil); {
		case errors.Is(err, unix.EINTR):
		case err != nil || child == 0:
			return status, ended
		case child == pid:
			status, ended = now, true
		}
	}
}
