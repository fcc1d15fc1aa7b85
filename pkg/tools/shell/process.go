package shell

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// A process is a program that the shell started.
type process struct {
	pid     int
	done    chan struct{}    // closed when it has ended
	stopped chan unix.Signal // has an element when it was stopped: by what
	status  unix.WaitStatus
}

// watch follows a process to its end. The goroutine ends with it.
func watch(pid int) *process {
	p := &process{pid: pid, done: make(chan struct{}), stopped: make(chan unix.Signal, 1)}
	go func() {
		for {
			_, err := unix.Wait4(pid, &p.status, unix.WUNTRACED, nil)
			switch {
			case err == unix.EINTR:
			case err == nil && p.status.Stopped():
				select {
				case p.stopped <- p.status.StopSignal():
				default:
				}
			default:
				close(p.done)
				return
			}
		}
	}()
	return p
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) exitCode() int {
	if p.status.Signaled() {
		return 128 + int(p.status.Signal())
	}
	return p.status.ExitStatus()
}

// start runs a program with the shell's variables, folder and the given descriptors.
func (sh *Shell) start(path string, args []string, files []*file) (*process, error) {
	attr := &syscall.ProcAttr{Env: sh.environment(), Files: make([]uintptr, len(files))}
	for i, f := range files {
		attr.Files[i] = ^uintptr(0)
		if f != nil {
			attr.Files[i] = uintptr(f.fd)
		}
	}
	if sh.inline {
		dir, release := sh.startingDir()
		defer release()
		attr.Dir = dir
	}
	if sh.shared.tty != nil || sh.group != nil && sh.group.isOwn {
		attr.Sys = &syscall.SysProcAttr{Setpgid: true}
		if sh.group != nil {
			attr.Sys.Pgid = sh.group.id
		}
	}
	pid, err := forkExec(path, args, attr)
	if err == syscall.ENOEXEC { // a script without a first line that names its shell
		pid, err = forkExec(self, append([]string{"sh", "--", path}, args[1:]...), attr)
	}
	if err != nil {
		return nil, err
	}
	if sh.group != nil && sh.group.id == 0 {
		sh.group.id = pid
	}
	return watch(pid), nil
}

// startingDir returns where a program of an inline subshell starts. Installers remove their working
// directory and go on, so an empty, removed directory stands in for one that is gone.
func (sh *Shell) startingDir() (dir string, release func()) {
	release = func() {}
	if unix.Access(sh.dir, unix.F_OK) != unix.ENOENT {
		return sh.dir, release
	}
	if sh.dir == sh.processDir {
		return "", release
	}
	empty, err := os.MkdirTemp("", "sh")
	if err != nil {
		return sh.dir, release
	}
	defer func() { _ = os.Remove(empty) }()
	fd, err := unix.Open(empty, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return sh.dir, release
	}
	return fmt.Sprintf("/proc/self/fd/%d", fd), func() { _ = unix.Close(fd) }
}

// forkExec retries while another process still holds the file open for writing: one that
// was forked in the same instant and has not come to its exec yet.
func forkExec(path string, args []string, attr *syscall.ProcAttr) (pid int, err error) {
	for delay := time.Millisecond; delay < time.Second; delay *= 2 {
		if pid, err = syscall.ForkExec(path, args, attr); err != syscall.ETXTBSY {
			break
		}
		time.Sleep(delay)
	}
	return pid, err
}

// replace turns the process into a program: for `exec`, and for the last command of
// `sh -c`, so that the one who waits for the shell, or kills it, has the program.
func (sh *Shell) replace(pos syntax.Pos, path string, args []string) {
	runtime.LockOSThread()
	high := make([]int, len(sh.files))
	for i, f := range sh.files {
		high[i] = -1
		if f != nil {
			high[i], _ = unix.FcntlInt(uintptr(f.fd), unix.F_DUPFD_CLOEXEC, len(sh.files)+64)
		}
	}
	kept := make([]int, len(high)) // what the numbers mean until now, should exec fail
	for i, fd := range high {
		kept[i], _ = unix.FcntlInt(uintptr(i), unix.F_DUPFD_CLOEXEC, len(sh.files)+64)
		if fd >= 0 {
			unix.Dup3(fd, i, 0)
		} else {
			unix.CloseOnExec(i)
		}
	}
	err := syscall.Exec(path, args, sh.environment())
	if err == syscall.ENOEXEC {
		err = syscall.Exec(self, append([]string{"sh", "--", path}, args[1:]...), sh.environment())
	}
	for i, fd := range kept {
		if fd >= 0 {
			unix.Dup3(fd, i, unix.O_CLOEXEC)
			unix.Close(fd)
		}
		if high[i] >= 0 {
			unix.Close(high[i])
		}
	}
	runtime.UnlockOSThread()
	sh.errorf(pos, "cannot run %s: %v", args[0], err)
	sh.status = 126
}

// foreground waits for a program and returns its exit code.
func (sh *Shell) foreground(p *process, args []string) int {
	if sh.shared.tty != nil {
		return sh.waitFor(&job{processes: []*process{p}, group: p.pid, text: strings.Join(args, " ")})
	}
	for {
		select {
		case <-p.done:
			sh.announce(p)
			return p.exitCode()
		case <-sh.arrivals():
			if sh.ends(unix.SIGTERM) || sh.ends(unix.SIGHUP) {
				sh.runTraps()
			}
		}
	}
}

// arrivals is the channel for signals, which only the process's first shell looks at.
func (sh *Shell) arrivals() <-chan struct{} {
	if sh.inline {
		return nil
	}
	return sh.shared.signals.arrived
}

// ends reports whether a signal that came ends the shell: nothing traps it.
func (sh *Shell) ends(sig unix.Signal) bool {
	s := sh.shared.signals
	s.mu.Lock()
	defer s.mu.Unlock()
	_, trapped := sh.traps[strings.TrimPrefix(unix.SignalName(sig), "SIG")]
	return slices.Contains(s.pending, sig) && !trapped && !sh.shared.interactive
}

// announce says why a program died, when it was not asked to.
func (sh *Shell) announce(p *process) {
	if !p.status.Signaled() || p.status.Signal() == unix.SIGINT || p.status.Signal() == unix.SIGPIPE {
		return
	}
	text := p.status.Signal().String()
	if p.status.CoreDump() {
		text += " (core dumped)"
	}
	sh.write(2, fmt.Sprintf("%s%s\n", strings.ToUpper(text[:1]), text[1:]))
}

type cpuTime struct{ user, system time.Duration }

func usedTime() cpuTime {
	var total cpuTime
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var r unix.Rusage
		if unix.Getrusage(who, &r) == nil {
			total.user += time.Duration(r.Utime.Nano())
			total.system += time.Duration(r.Stime.Nano())
		}
	}
	return total
}

// self is this program, whatever it is called and whatever the shell's PATH is.
const self = "/proc/self/exe"
