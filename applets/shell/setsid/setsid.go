// Package setsid is the applet setsid.
package setsid

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main runs a program in a session of its own, out of reach of the terminal's signals.
func Main(c *cli.Call) error {
	var wait, fork, terminal bool
	o := c.Options("PROGRAM [ARGUMENT...]", "setsid -f ./daemon")
	o.StopAtOperand()
	o.Flag(&wait, 'w', "wait", "wait for the program and return its exit status")
	o.Flag(&fork, 'f', "fork", "always fork")
	o.Flag(&terminal, 'c', "ctty", "make standard input the controlling terminal")
	command, err := o.ParseSome("program")
	if err != nil {
		return err
	}
	// The leader of a process group cannot begin a session: a child has to.
	if !fork && syscall.Getpgrp() != os.Getpid() {
		if _, err := syscall.Setsid(); err != nil {
			return cli.Cannot("begin", "a session", err)
		}
		if terminal {
			if err := unix.IoctlSetInt(0, unix.TIOCSCTTY, 1); err != nil {
				return cli.Cannot("take over", "the terminal", err)
			}
		}
		return cli.Replace(command)
	}
	path, err := cli.FindProgram(command[0])
	if err != nil {
		return err
	}
	cmd := &exec.Cmd{Path: path, Args: command, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: terminal}
	if err := cmd.Start(); err != nil {
		return cli.CannotRun(path, err)
	}
	if !wait {
		return nil
	}
	err = cmd.Wait()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return cli.Exit(cli.ExitCode(failed.ProcessState))
	}
	return err
}
