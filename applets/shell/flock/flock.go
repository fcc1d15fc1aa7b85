// Package flock is the applet flock.
package flock

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/span"
)

type options struct {
	shared, unlock, nonblock, closeFirst, noFork, verbose bool
	wait                                                  time.Duration
	conflict                                              int
	command                                               string
}

// Main runs a program while it holds a lock on a file.
func Main(c *cli.Call) error {
	p := options{wait: -1, conflict: cli.ExitFailure}
	o := c.Options("FILE|DIR|NUMBER [PROGRAM [ARGUMENT...]]", "flock -n /run/backup.lock ./backup\n(flock 9; ./work) 9> /run/work.lock")
	o.StopAtOperand()
	o.Flag(&p.shared, 's', "shared", "take a shared lock")
	o.Flag(new(bool), 'x', "exclusive", "take an exclusive lock (default)")
	o.Flag(new(bool), 'e', "", "the same as -x")
	o.Flag(&p.unlock, 'u', "unlock", "release the lock on an open file descriptor")
	o.Flag(&p.nonblock, 'n', "nonblock", "do not wait")
	o.Func(func(s string) (err error) { p.wait, err = span.Parse(s); return err }, 'w', "timeout", "SECONDS", "wait at most this long")
	o.Value(&p.conflict, 'E', "conflict-exit-code", "CODE", "exit status when the lock is held by another process")
	o.Flag(&p.closeFirst, 'o', "close", "close the lock's descriptor before running the program")
	o.Flag(&p.noFork, 'F', "no-fork", "run the program without forking")
	o.Value(&p.command, 'c', "command", "COMMAND", "run this command with the shell")
	o.Flag(&p.verbose, 0, "verbose", "print details")
	operands, err := o.ParseSome("file")
	if err != nil {
		return err
	}
	argv := operands[1:]
	if len(argv) == 2 && (argv[0] == "-c" || argv[0] == "--command") { // "flock FILE -c COMMAND"
		p.command, argv = argv[1], nil
	}
	if p.command != "" {
		argv = []string{"/bin/sh", "-c", p.command}
	}
	file, err := open(operands[0], len(argv) > 0)
	if err != nil {
		return err
	}
	got, err := p.lock(int(file.Fd()))
	if err != nil {
		return cli.Cannot("lock", operands[0], err)
	}
	if !got {
		if p.verbose {
			fmt.Fprintf(c.Err, "%s: cannot lock %s: it is locked by another process\n", c.Name, operands[0])
		}
		return cli.Exit(p.conflict)
	}
	if len(argv) == 0 {
		return nil
	}
	return p.run(file, argv)
}

// open makes the file when it is not there. A number is a file that is open already.
func open(name string, hasCommand bool) (*os.File, error) {
	if number, err := strconv.Atoi(name); err == nil && !hasCommand {
		return os.NewFile(uintptr(number), name), nil
	}
	file, err := os.OpenFile(name, os.O_RDONLY|os.O_CREATE|syscall.O_NOCTTY, 0o666)
	if errors.Is(err, syscall.EISDIR) || errors.Is(err, fs.ErrPermission) {
		file, err = os.Open(name)
	}
	if err != nil {
		return nil, cli.Cannot("open", name, err)
	}
	return file, nil
}

func (p *options) lock(fd int) (bool, error) {
	how := syscall.LOCK_EX
	switch {
	case p.unlock:
		how = syscall.LOCK_UN
	case p.shared:
		how = syscall.LOCK_SH
	}
	err := flock(fd, how|syscall.LOCK_NB)
	if !errors.Is(err, syscall.EWOULDBLOCK) {
		return err == nil, err
	}
	if p.nonblock || p.wait == 0 {
		return false, nil
	}
	locked := make(chan error, 1)
	go func() { locked <- flock(fd, how) }()
	var late <-chan time.Time
	if p.wait > 0 {
		late = time.After(p.wait)
	}
	select {
	case err := <-locked:
		return err == nil, err
	case <-late:
		return false, nil // the process ends, and its waiting with it
	}
}

func flock(fd, how int) error {
	for {
		if err := syscall.Flock(fd, how); err != syscall.EINTR {
			return err
		}
	}
}

func (p *options) run(file *os.File, argv []string) error {
	if p.noFork {
		if !p.closeFirst {
			if _, _, errno := syscall.Syscall(syscall.SYS_FCNTL, file.Fd(), syscall.F_SETFD, 0); errno != 0 {
				return cli.Cannot("pass on", file.Name(), errno)
			}
		}
		return cli.Replace(argv)
	}
	path, err := cli.FindProgram(argv[0])
	if err != nil {
		return err
	}
	cmd := &exec.Cmd{Path: path, Args: argv, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if !p.closeFirst {
		cmd.ExtraFiles = []*os.File{file}
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		return cli.CannotRun(path, err)
	}
	return cli.Exit(cli.ExitCode(cmd.ProcessState))
}
