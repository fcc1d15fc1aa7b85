package shell

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A group is the process group that the programs of a pipeline share under job control.
// It has the id of its first program.
type group struct {
	id    int
	isOwn bool // also without a terminal, after set -m
}

// A job is a pipeline that runs in the background, or was stopped.
type job struct {
	owner     *jobs
	number    int
	processes []*process
	group     int // 0 without job control
	text      string
	stopped   bool
	listed    atomic.Bool // by a subshell, after its end
	noHangUp  bool        // after disown -h
}

func (j *job) last() *process { return j.processes[len(j.processes)-1] }

func (j *job) ended() bool {
	return !slices.ContainsFunc(j.processes, func(p *process) bool { return !p.ended() })
}

func (j *job) kill(sig unix.Signal) error {
	if j.group != 0 {
		return unix.Kill(-j.group, sig)
	}
	var err error
	for _, p := range j.processes {
		if !p.ended() {
			err = errors.Join(err, unix.Kill(p.pid, sig))
		}
	}
	return err
}

// isStopped asks the kernel, because any process can stop or continue a job.
func (j *job) isStopped() bool {
	return slices.ContainsFunc(j.processes, func(p *process) bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.pid))
		afterName := stat[bytes.LastIndexByte(stat, ')')+1:]
		return err == nil && !p.ended() && bytes.HasPrefix(afterName, []byte(" T"))
	})
}

func (j *job) isRunning() bool { return !j.ended() && !j.isStopped() }

func (j *job) state() string {
	switch {
	case j.isStopped():
		return "Stopped"
	case !j.ended():
		return "Running"
	case j.last().status.Signaled():
		return "Killed by " + unix.SignalName(j.last().status.Signal())
	case j.last().exitCode() != 0:
		return fmt.Sprintf("Exit %d", j.last().exitCode())
	}
	return "Done"
}

// jobs are those of one shell. A subshell lists its parent's too, but cannot wait for them.
type jobs struct {
	list      []*job
	pid       int    // $!
	collected []*job // the last ones that `wait` removed, whose exit codes can be asked for again
}

func (j *jobs) add(new *job) *job {
	new.owner, new.number = j, 1
	if n := len(j.list); n > 0 {
		new.number = j.list[n-1].number + 1
	}
	j.list = append(j.list, new)
	return new
}

func (j *jobs) remove(old *job) {
	j.list = slices.DeleteFunc(j.list, func(j *job) bool { return j == old })
}

func (j *jobs) hangUp() {
	for _, job := range j.list {
		if job.noHangUp {
			continue
		}
		job.kill(unix.SIGHUP)
		job.kill(unix.SIGCONT)
	}
}

// find resolves %1, %%, %+, %-, %name and a process id.
func (j *jobs) find(spec string) (*job, error) {
	name, isJob := strings.CutPrefix(spec, "%")
	number, err := strconv.Atoi(name)
	back := 1
	switch {
	case !isJob && err == nil:
		for _, job := range slices.Concat(j.list, j.collected) {
			if slices.ContainsFunc(job.processes, func(p *process) bool { return p.pid == number }) {
				return job, nil
			}
		}
	case err == nil:
		for _, job := range j.list {
			if job.number == number {
				return job, nil
			}
		}
	case name == "-":
		back = 2
		fallthrough
	case isJob && (name == "" || name == "%" || name == "+"):
		if len(j.list) >= back {
			return j.list[len(j.list)-back], nil
		}
	case isJob:
		for _, job := range slices.Backward(j.list) {
			if strings.HasPrefix(job.text, name) {
				return job, nil
			}
		}
	}
	return nil, fmt.Errorf("cannot find job %s; 'jobs' lists them", spec)
}

// ControlJobs makes the shell the owner of its terminal: each pipeline gets a process
// group, the terminal goes to the one in the foreground, and ^Z stops it.
func (sh *Shell) ControlJobs(tty *os.File) {
	sh.shared.interactive = true
	sh.opts[expandAliases] = true
	sh.shared.signals.catch(&sh.shared.interrupted, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGHUP, unix.SIGTSTP)
	fd := int(tty.Fd())
	if front, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err != nil || front != unix.Getpgrp() {
		return // not its controlling terminal, or another's turn: no job control then
	}
	if pid := os.Getpid(); unix.Getpgrp() != pid && unix.Setpgid(0, 0) != nil {
		return
	}
	sh.shared.tty = tty
	sh.opts[monitor] = true
	sh.takeTerminal(unix.Getpgrp())
}

// takeTerminal puts a process group in the foreground. The kernel would stop the shell
// for asking from the background, unless the signal is blocked; ignoring it instead
// would be inherited by every program.
func (sh *Shell) takeTerminal(group int) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var block, old unix.Sigset_t
	block.Val[0] = 1 << (unix.SIGTTOU - 1)
	unix.PthreadSigmask(unix.SIG_BLOCK, &block, &old)
	unix.IoctlSetPointerInt(int(sh.shared.tty.Fd()), unix.TIOCSPGRP, group)
	unix.PthreadSigmask(unix.SIG_SETMASK, &old, nil)
}

// waitFor gives a job the terminal until it ends or is stopped.
func (sh *Shell) waitFor(j *job) int {
	tty := int(sh.shared.tty.Fd())
	mode, _ := unix.IoctlGetTermios(tty, unix.TCGETS)
	sh.takeTerminal(j.group)
	j.stopped = false
	j.kill(unix.SIGCONT) // it may have asked for the terminal before it had it
	sh.passInterrupt(j)
	for _, p := range j.processes {
		if j.stopped = sh.follow(j, p); j.stopped {
			break
		}
	}
	sh.takeTerminal(unix.Getpgrp())
	if j.stopped {
		if mode != nil {
			unix.IoctlSetTermios(tty, unix.TCSETS, mode)
		}
		if j.number == 0 {
			sh.jobs.add(j)
		}
		sh.write(2, fmt.Sprintf("\n[%d] Stopped  %s\n", j.number, j.text))
		sh.flow = abandoning
		return 128 + int(unix.SIGTSTP)
	}
	last := j.last()
	if last.status.Signaled() {
		if mode != nil { // what was killed may have left the terminal raw
			unix.IoctlSetTermios(tty, unix.TCSETS, mode)
		}
		if last.status.Signal() == unix.SIGINT {
			sh.write(2, "\n")
			sh.flow = abandoning
		}
	}
	sh.announce(last)
	sh.jobs.remove(j)
	return last.exitCode()
}

// passInterrupt hands on a ^C that reached the shell in the moment before the job was in
// front: it was meant for the job.
func (sh *Shell) passInterrupt(j *job) {
	if sh.shared.interrupted.Swap(false) {
		j.kill(unix.SIGINT)
	}
}

// follow waits until a program in the foreground has ended, or reports that it was stopped.
func (sh *Shell) follow(j *job, p *process) (stopped bool) {
	for {
		select {
		case <-p.done:
			return false
		case <-sh.arrivals():
			sh.passInterrupt(j)
		case by := <-p.stopped:
			if by != unix.SIGTTIN && by != unix.SIGTTOU {
				return true
			}
			j.kill(unix.SIGCONT) // it asked for the terminal in the moment before it had it
		}
	}
}

// tellJobs tells the person which jobs ended since the last prompt.
func (sh *Shell) tellJobs() {
	for _, j := range slices.Clone(sh.jobs.list) {
		if j.ended() {
			sh.write(2, fmt.Sprintf("[%d] %s  %s\n", j.number, j.state(), j.text))
			sh.jobs.remove(j)
		}
	}
}

// listsEnded reports whether a subshell lists a job of its parent that has ended. As in bash, a script's
// $(jobs) has that of $!. It has it only once, or a loop that waits for the list to shrink would never end.
func (sh *Shell) listsEnded(j *job) bool {
	return !sh.shared.noScript && j.last().pid == sh.jobs.pid && !j.listed.Swap(true)
}

func jobsBuiltin(sh *Shell, args []string) int {
	flags, specs, err := letters(args, "lprs")
	if err != nil {
		return sh.fail("jobs", err)
	}
	list := slices.Clone(sh.jobs.list)
	if len(specs) > 0 {
		list = nil
	}
	for _, spec := range specs {
		j, err := sh.jobs.find(spec)
		if err != nil {
			return min(sh.fail("jobs", err), 1)
		}
		list = append(list, j)
	}
	for _, j := range list {
		switch {
		case flags['r'] && !j.isRunning(), flags['s'] && !j.isStopped():
			continue
		case j.owner != sh.jobs && j.ended() && !sh.listsEnded(j):
			continue
		case flags['p']:
			sh.printf("%d\n", j.processes[0].pid)
			continue
		case flags['l']:
			sh.printf("[%d] %d %-9s %s\n", j.number, j.processes[0].pid, j.state(), j.text)
		default:
			sh.printf("[%d] %-9s %s\n", j.number, j.state(), j.text)
		}
		if j.ended() {
			sh.jobs.remove(j)
			sh.jobs.remember(j)
		}
	}
	return 0
}

func resume(name string, toFront bool) func(*Shell, []string) int {
	return func(sh *Shell, args []string) int {
		if sh.shared.tty == nil && !sh.opts[monitor] || sh.inline {
			return sh.fail(name, errors.New("no job control without a terminal"))
		}
		spec := "%+"
		if len(args) > 0 {
			spec = args[0]
		}
		j, err := sh.jobs.find(spec)
		if err != nil {
			return sh.fail(name, err)
		}
		sh.write(1, j.text+"\n")
		if toFront && sh.shared.tty != nil {
			return sh.waitFor(j)
		}
		j.stopped = false
		j.kill(unix.SIGCONT)
		if toFront {
			defer sh.jobs.remove(j)
			return sh.foreground(j.last(), nil)
		}
		return 0
	}
}

func disownBuiltin(sh *Shell, args []string) int {
	flags, specs, err := letters(args, "ahr")
	if err != nil {
		return sh.fail("disown", err)
	}
	var list []*job
	switch {
	case len(specs) > 0:
	case flags['a'], flags['r']:
		list = slices.Clone(sh.jobs.list)
	default:
		specs = []string{"%+"}
	}
	status := 0
	for _, spec := range specs {
		if j, err := sh.jobs.find(spec); err != nil {
			status = min(sh.fail("disown", err), 1)
		} else {
			list = append(list, j)
		}
	}
	for _, j := range list {
		switch {
		case flags['r'] && !j.isRunning():
		case flags['h']:
			j.noHangUp = true
		default:
			sh.jobs.remove(j)
		}
	}
	return status
}

// killBuiltin is `kill`: the shell's own, because only it knows what %1 is.
func killBuiltin(sh *Shell, args []string) int {
	sig := unix.SIGTERM
	if len(args) > 0 && strings.HasPrefix(args[0], "-") && args[0] != "--" {
		name := args[0][1:]
		args = args[1:]
		switch {
		case name == "l" || name == "L":
			return sh.listSignals(args)
		case name == "s" || name == "n":
			if len(args) == 0 {
				return sh.fail("kill", errors.New("option -s needs a signal"))
			}
			name, args = args[0], args[1:]
		}
		var ok bool
		if _, sig, ok = signalNamed(name); !ok || isHook(strings.ToUpper(name)) || name == "EXIT" {
			return min(sh.fail("kill", fmt.Errorf("cannot send %s: there is no such signal; 'kill -l' lists them", name)), 1)
		}
	}
	args = afterDashes(args)
	if len(args) == 0 {
		return sh.fail("kill", errors.New("missing process ID or job, as in 'kill %1'"))
	}
	status := 0
	for _, arg := range args {
		var err error
		if strings.HasPrefix(arg, "%") {
			var j *job
			if j, err = sh.jobs.find(arg); err == nil {
				if err = j.kill(sig); err == nil && j.stopped && sig != unix.SIGSTOP {
					j.kill(unix.SIGCONT)
				}
			}
		} else if pid, bad := strconv.Atoi(arg); bad != nil {
			err = fmt.Errorf("cannot signal %s: it is neither a process id nor a job", arg)
		} else if pid == os.Getpid() && sig != 0 && !sh.inline {
			err = sh.shared.signals.raise(sig)
		} else if pid == os.Getpid() && sig != 0 {
			err = sh.shared.signals.raiseInline(sig)
		} else if err = unix.Kill(pid, sig); err != nil {
			err = fmt.Errorf("cannot signal %s: %w", arg, err)
		}
		if err != nil {
			status = sh.fail("kill", err)
		}
	}
	return min(status, 1)
}

func (sh *Shell) listSignals(args []string) int {
	if len(args) == 0 {
		for n := unix.Signal(1); n < 32; n++ {
			sh.printf("%2d) %s\n", n, unix.SignalName(n))
		}
	}
	for _, arg := range args {
		n, err := strconv.Atoi(arg)
		if n > 128 {
			n -= 128 // an exit code
		}
		name, number, ok := signalNamed(arg)
		if err == nil {
			name, number, ok = signalNamed(strconv.Itoa(n))
		}
		switch {
		case !ok:
			return sh.fail("kill", fmt.Errorf("cannot name %s: there is no such signal", arg))
		case err == nil:
			sh.printf("%s\n", name)
		default:
			sh.printf("%d\n", number)
		}
	}
	return 0
}
