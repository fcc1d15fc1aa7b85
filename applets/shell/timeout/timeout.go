// Package timeout is the applet timeout.
package timeout

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/signame"
	"github.com/corebox-os/corebox/pkg/base/span"
)

const (
	exitTimedOut = 124
	exitOwn      = 125
)

type runner struct {
	call       *cli.Call
	signal     syscall.Signal
	foreground bool
	verbose    bool
}

// Main runs a program and ends it when it takes too long.
func Main(c *cli.Call) error {
	var keepStatus bool
	var killAfter time.Duration
	r := runner{call: c, signal: syscall.SIGTERM}
	o := c.Options("TIME PROGRAM [ARGUMENT...]", "timeout 10 curl -s http://node1/health\ntimeout -k 5 1m ./build")
	o.StopAtOperand()
	o.Func(func(s string) (err error) { r.signal, err = signame.Parse(s); return err }, 's', "signal", "SIGNAL", "signal to send (default: TERM)")
	o.Func(func(s string) (err error) { killAfter, err = span.Parse(s); return err }, 'k', "kill-after", "TIME", "also send KILL if it still runs this much later")
	o.Flag(&keepStatus, 0, "preserve-status", "return the program's exit status even after a timeout")
	o.Flag(&r.foreground, 0, "foreground", "run it in the foreground; its children are not signalled")
	o.Flag(&r.verbose, 'v', "verbose", "report each signal sent")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) < 2 {
		return cli.ExitWith(exitOwn, fmt.Errorf("missing duration or program; see 'timeout --help'"))
	}
	limit, err := span.Parse(operands[0])
	if err != nil {
		return cli.ExitWith(exitOwn, fmt.Errorf("invalid duration: %w", err))
	}
	path, err := cli.FindProgram(operands[1])
	if err != nil {
		return err
	}
	if !r.foreground {
		syscall.Setpgid(0, 0) // fails for the leader of a session, who has a group already
	}
	caught := make(chan os.Signal, 8)
	signal.Notify(caught, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, r.signal)
	cmd := &exec.Cmd{Path: path, Args: operands[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if err := cmd.Start(); err != nil {
		return cli.CannotRun(path, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	timedOut := r.wait(cmd.Process.Pid, caught, ended, limit, killAfter)
	return cli.Exit(exitCode(cmd.ProcessState, timedOut, keepStatus))
}

// wait returns when the program has ended, and whether it had to be told.
func (r runner) wait(pid int, caught <-chan os.Signal, ended <-chan error, limit, killAfter time.Duration) (timedOut bool) {
	after := func(d time.Duration) <-chan time.Time {
		if d == 0 {
			return nil // never
		}
		return time.After(d)
	}
	end, kill := after(limit), (<-chan time.Time)(nil)
	for {
		select {
		case <-ended:
			return timedOut
		case s := <-caught:
			if s == r.signal && timedOut && !r.foreground {
				continue // our own, which went to the whole group
			}
			r.send(pid, s.(syscall.Signal))
			kill = after(killAfter)
		case <-end:
			timedOut = true
			r.send(pid, r.signal)
			kill = after(killAfter)
		case <-kill:
			r.send(pid, syscall.SIGKILL)
		}
	}
}

// send ends the program and, with it, what it started. A stopped program must go on to
// notice.
func (r runner) send(pid int, s syscall.Signal) {
	if r.verbose {
		fmt.Fprintf(r.call.Err, "%s: sending signal %s to command\n", r.call.Name, signame.Name(s))
	}
	syscall.Kill(pid, s) // an error means that it has ended
	if s == syscall.SIGKILL {
		return // to the group, it would end us before we can tell
	}
	if !r.foreground {
		syscall.Kill(0, s)
		syscall.Kill(0, syscall.SIGCONT)
	}
	syscall.Kill(pid, syscall.SIGCONT)
}

func exitCode(state *os.ProcessState, timedOut, keepStatus bool) int {
	isKilled := state.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
	if timedOut && !keepStatus && !isKilled {
		return exitTimedOut
	}
	return cli.ExitCode(state)
}
