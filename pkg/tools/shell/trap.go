package shell

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/signame"
	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// traps holds what `trap` set, by the signal's name without SIG, or EXIT or a hook.
// An empty action ignores the signal.
type traps map[string]string

func (t traps) ignores(name string) bool {
	action, ok := t[name]
	return ok && action == ""
}

// inherited is what a subshell begins with: only signals that are ignored stay so.
func (t traps) inherited() traps {
	inner := traps{}
	for name, action := range t {
		if action == "" {
			inner[name] = ""
		}
	}
	return inner
}

// signals collects the signals sent to the process until the shell looks at them, which
// it does between commands and where it waits.
type signals struct {
	caught  chan os.Signal
	arrived chan struct{} // has one element while there is something to look at
	wake    [2]int        // a pipe, for what waits in poll; only once there is a goroutine
	any     atomic.Bool
	wanted  [256]atomic.Bool // those that arrive here
	count   atomic.Uint64    // of those that have
	quiet   sync.Mutex       // see quietly
	mu      sync.Mutex
	pending []unix.Signal
}

func newSignals() *signals {
	for _, sig := range swallowed {
		setDefault(sig)
	}
	return &signals{arrived: make(chan struct{}, 1)}
}

// catch makes signals arrive here. The goroutine lives as long as the process.
func (s *signals) catch(interrupted *atomic.Bool, list ...os.Signal) {
	if s.caught == nil {
		s.caught = make(chan os.Signal, 16)
		unix.Pipe2(s.wake[:], unix.O_CLOEXEC|unix.O_NONBLOCK)
		go func() {
			for sig := range s.caught {
				s.mu.Lock()
				s.pending = append(s.pending, sig.(unix.Signal))
				s.mu.Unlock()
				s.any.Store(true)
				s.count.Add(1)
				if sig == unix.SIGINT {
					interrupted.Store(true)
				}
				unix.Write(s.wake[1], []byte{0})
				tasks.Wake(s.arrived)
			}
		}()
	}
	for _, sig := range list {
		if sig := sig.(unix.Signal); slices.Contains(swallowed[:], sig) && !s.wanted[sig].Load() {
			signal.Ignore(sig) // so that Notify installs the runtime's handler again
		}
	}
	signal.Notify(s.caught, list...)
	for _, sig := range list {
		s.wanted[sig.(unix.Signal)].Store(true)
	}
}

// raise sends a signal to the process itself. It is there when raise returns, as scripts
// expect of `kill $$`.
func (s *signals) raise(sig unix.Signal) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := unix.Tgkill(os.Getpid(), unix.Gettid(), sig)
	if err == nil && s.wanted[sig].Load() && !signal.Ignored(sig) {
		<-s.arrived
	}
	return err
}

// raiseInline is raise for a subshell within the process, which must leave arrived to the
// shell. The shell then runs its trap right after the subshell, as in x=$(kill $$).
func (s *signals) raiseInline(sig unix.Signal) error {
	count := s.count.Load()
	err := unix.Kill(os.Getpid(), sig)
	for err == nil && s.wanted[sig].Load() && !signal.Ignored(sig) && s.count.Load() == count {
		time.Sleep(100 * time.Microsecond)
	}
	return err
}

func (s *signals) take() []unix.Signal {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.pending
	s.pending = nil
	s.any.Store(false)
	unix.Read(s.wake[0], make([]byte, 64))
	select {
	case <-s.arrived:
	default:
	}
	return taken
}

// runTraps acts on the signals that came since the last command.
func (sh *Shell) runTraps() {
	if sh.inline {
		if sh.shared.interrupted.Load() && sh.shared.interactive {
			sh.flow = abandoning
		}
		return
	}
	if !sh.shared.signals.any.Load() {
		return
	}
	for _, sig := range sh.shared.signals.take() {
		name := signame.Name(sig)
		if _, ok := sh.traps[name]; ok {
			sh.runTrap(name)
			continue
		}
		switch {
		case !sh.shared.interactive:
			sh.die(sig)
		case sig == unix.SIGINT:
			sh.status, sh.flow = 128+int(sig), abandoning
		case sig == unix.SIGHUP || sig == unix.SIGTERM && sh.shared.tty == nil:
			sh.jobs.hangUp()
			sh.die(sig)
		}
	}
}

// die ends the process by a signal that nothing traps, after the exit trap.
func (sh *Shell) die(sig unix.Signal) {
	sh.status = 128 + int(sig)
	sh.runExitTrap()
	resetSignal(sig)
	sh.shared.signals.wanted[sig].Store(false)
	sh.shared.signals.raise(sig)
	sh.flow = exiting
}

// A runningTrap is the trap whose action is being run, if it has a name.
type runningTrap struct {
	name   string
	status int // $? before it, which a bare `exit` or `return` uses
	depth  int // how many frames there were
}

func (sh *Shell) runTrap(name string) { sh.runAction(name, sh.traps[name]) }

// runAction runs a trap's action; $? and the flow are afterwards as they were.
func (sh *Shell) runAction(name, action string) {
	if action == "" {
		return
	}
	before := *sh
	sh.flow, sh.replaceable, sh.tested, sh.trap = onward, false, 0, runningTrap{name, sh.status, len(sh.frames)}
	sh.runText(action)
	if sh.flow == onward {
		sh.status, sh.pipeStatus, sh.flow, sh.levels = before.status, before.pipeStatus, before.flow, before.levels
	}
	sh.replaceable, sh.tested, sh.trap = before.replaceable, before.tested, before.trap
}

func (sh *Shell) runExitTrap() {
	if action := sh.traps["EXIT"]; action != "" {
		delete(sh.traps, "EXIT")
		sh.runAction("EXIT", action)
		sh.flow = exiting
	}
}

// signalNamed accepts 15, TERM, SIGTERM and RTMIN+3; 0 and EXIT are the end of the shell.
func signalNamed(s string) (name string, number unix.Signal, ok bool) {
	name = strings.TrimPrefix(strings.ToUpper(s), "SIG")
	if name == "0" {
		name = "EXIT"
	}
	if name == "EXIT" || isHook(name) {
		return name, 0, true
	}
	number, err := signame.Parse(name)
	return signame.Name(number), number, err == nil && number > 0
}

// trapBuiltin is `trap`.
func (sh *Shell) trapBuiltin(args []string) int {
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	if len(args) == 0 || args[0] == "-p" {
		listed := sh.traps
		if sh.outerTraps != nil {
			listed = sh.outerTraps
		}
		for _, name := range sortedKeys(listed) {
			if len(args) > 1 && !slices.ContainsFunc(args[1:], func(arg string) bool { asked, _, _ := signalNamed(arg); return asked == name }) {
				continue
			}
			prefix := ""
			if name != "EXIT" && !isHook(name) && !sh.opts[posix] {
				prefix = "SIG"
			}
			sh.printf("trap -- %s %s%s\n", singleQuote(listed[name]), prefix, name)
		}
		return 0
	}
	if args[0] == "-l" {
		return killBuiltin(sh, []string{"-l"})
	}
	action := args[0]
	if _, err := strconv.Atoi(action); err == nil || len(args) == 1 {
		action = "-" // trap 2, trap INT: back to the default
	} else {
		args = args[1:]
	}
	status := 0
	for _, arg := range args {
		name, number, ok := signalNamed(arg)
		if !ok {
			sh.errorf(syntax.Pos{}, "cannot trap %s: there is no such signal; 'kill -l' lists them", arg)
			status = 1
			continue
		}
		if number >= 32 && number <= 34 { // Go's runtime leaves these to the C library
			status = min(sh.fail("trap", fmt.Errorf("the signal %s is reserved; use RTMIN+1 or a later one", arg)), 1)
			continue
		}
		sh.setTrap(name, number, action)
	}
	return status
}

func (sh *Shell) setTrap(name string, number unix.Signal, action string) {
	sh.outerTraps = nil
	if number != 0 && !sh.inline && action != "" && sh.traps.ignores(name) {
		stopIgnoring(number)
	}
	if action == "-" {
		delete(sh.traps, name)
	} else {
		sh.traps[name] = action
	}
	switch {
	case name == "EXIT" && action != "-" && !sh.inline:
		for _, sig := range []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM} {
			if !signal.Ignored(sig) { // bash runs it then too, and people count on it
				sh.shared.signals.catch(&sh.shared.interrupted, sig)
			}
		}
	case number == 0 || sh.inline:
	case action == "":
		signal.Ignore(number)
		sh.shared.signals.wanted[number].Store(false)
	case action == "-" && sh.traps["EXIT"] == "" && !sh.shared.interactive:
		resetSignal(number)
		sh.shared.signals.wanted[number].Store(false)
	default:
		sh.shared.signals.catch(&sh.shared.interrupted, number)
	}
}
