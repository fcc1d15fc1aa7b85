package runtime

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runtime-spec/specs-go"
	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

type starter func(*libcontainer.Container, *libcontainer.Process) error

// run starts a process in a container; first says that it is the container's first one.
// Unless l.Detach is set it passes signals on and waits for the exit code.
func run(container *libcontainer.Container, p *specs.Process, first bool, l Launch, start starter) (Process, error) {
	process, err := newProcess(p)
	if err != nil {
		return Process{}, err
	}
	process.Init = first
	process.LogLevel = strconv.Itoa(int(logrus.GetLevel()))
	process.SubCgroupPaths = l.Cgroups
	if process.ExtraFiles, err = inherited(l.Files); err != nil {
		return Process{}, err
	}
	if first && l.Sockets > 0 {
		process.Env = append(process.Env, "LISTEN_PID=1", "LISTEN_FDS="+strconv.Itoa(l.Sockets))
	}
	if l.PIDFDSocket != "" {
		if process.PidfdSocket, err = dial(l.PIDFDSocket, "pidfd"); err != nil {
			return Process{}, err
		}
		defer process.PidfdSocket.Close()
	}

	var screen *console
	switch {
	case p.Terminal && l.Detach && l.ConsoleSocket == "":
		return Process{}, errors.New("a detached terminal needs a receiver; use --console-socket, or set process.terminal to false")
	case l.ConsoleSocket != "" && !(p.Terminal && l.Detach):
		return Process{}, errors.New("--console-socket is for detached processes with a terminal")
	case p.Terminal && l.Detach:
		socket, err := dial(l.ConsoleSocket, "terminal")
		if err != nil {
			return Process{}, err
		}
		defer socket.Close()
		process.ConsoleSocket = socket
	case p.Terminal:
		if screen, err = newConsole(); err != nil {
			return Process{}, err
		}
		defer screen.close()
		process.ConsoleSocket = screen.theirs
	case l.Streams != nil:
		process.Stdin, process.Stdout, process.Stderr = l.Streams[0], l.Streams[1], l.Streams[2]
	default:
		process.Stdin, process.Stdout, process.Stderr = os.Stdin, os.Stdout, os.Stderr
	}

	signals := make(chan os.Signal, 64)
	if !l.Detach {
		signal.Notify(signals, unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGCONT, unix.SIGWINCH)
		defer signal.Stop(signals)
	}
	if err := start(container, process); err != nil {
		return Process{}, err
	}
	if err := afterStart(process, l.PIDFile, screen); err != nil {
		process.Signal(unix.SIGKILL)
		process.Wait()
		return Process{}, err
	}
	var launched Process
	if launched.PID, err = process.Pid(); err == nil && !l.Detach {
		launched.Code, err = wait(process, signals, screen)
	}
	return launched, err
}

func afterStart(process *libcontainer.Process, pidFile string, screen *console) error {
	if screen != nil {
		if err := screen.open(); err != nil {
			return err
		}
	}
	if pidFile == "" {
		return nil
	}
	pid, err := process.Pid()
	if err != nil {
		return err
	}
	return atomicfile.Write(pidFile, []byte(strconv.Itoa(pid)), 0o644)
}

func wait(process *libcontainer.Process, signals <-chan os.Signal, screen *console) (int, error) {
	type end struct {
		state *os.ProcessState
		err   error
	}
	ended := make(chan end, 1)
	go func() {
		state, err := process.Wait()
		ended <- end{state, err}
	}()
	for {
		select {
		case s := <-signals:
			if s == unix.SIGWINCH && screen != nil {
				screen.resize()
				continue
			}
			process.Signal(s) // fails when it has just ended, which comes next
		case e := <-ended:
			var exit *exec.ExitError
			if e.err != nil && !errors.As(e.err, &exit) {
				return 0, e.err
			}
			status := e.state.Sys().(syscall.WaitStatus)
			if status.Signaled() {
				return 128 + int(status.Signal()), nil
			}
			return status.ExitStatus(), nil
		}
	}
}

// inherited returns the first n files behind the standard streams. One that this process has
// opened itself must never get into a container; Go has those close on exec.
func inherited(n int) (files []*os.File, err error) {
	for fd := uintptr(3); len(files) < n; fd++ {
		if flags, err := unix.FcntlInt(fd, unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
			return nil, fmt.Errorf("cannot pass on the file descriptor %d: the caller has not opened it", fd)
		}
		files = append(files, os.NewFile(fd, "inherited"))
	}
	return files, nil
}

func dial(path, what string) (*os.File, error) {
	conn, err := netx.DialUnix(path)
	if err != nil {
		return nil, fmt.Errorf("cannot send the %s: %w", what, err)
	}
	defer conn.Close()
	return conn.File()
}
