package shell

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// fork runs source in a process that begins with this shell's state. Go cannot fork, so
// the process is this program again, and the state is a script that rebuilds it.
func (sh *Shell) fork(source string, files []*file) (*process, error) {
	state, err := memoryFile(sh.state() + source + "\n")
	if err != nil {
		return nil, err
	}
	files = append(retain(files), state)
	defer release(files)
	return sh.start(self, []string{"sh", "--resume", strconv.Itoa(len(files) - 1)}, files)
}

// quietly ignores the keyboard's signals until the function it returns is called. What
// starts meanwhile inherits that: without job control ^C leaves background programs alone
// (POSIX, 2.11).
func (sh *Shell) quietly() func() {
	if sh.shared.tty != nil || sh.opts[monitor] {
		return func() {}
	}
	s := sh.shared.signals
	s.quiet.Lock()
	list := slices.DeleteFunc([]unix.Signal{unix.SIGINT, unix.SIGQUIT}, func(sig unix.Signal) bool { return signal.Ignored(sig) })
	for _, sig := range list {
		signal.Ignore(sig)
	}
	return func() {
		defer s.quiet.Unlock()
		for _, sig := range list {
			if s.wanted[sig].Load() {
				s.catch(&sh.shared.interrupted, sig)
			} else {
				stopIgnoring(sig)
			}
		}
	}
}

// state returns a script that makes another shell equal to this one.
func (sh *Shell) state() string {
	var s strings.Builder
	names, vars := sh.vars.all()
	for _, name := range names {
		if v := vars[name]; v.Kind != expand.String || !v.Exported || v.ReadOnly || name == "IFS" || sh.vars.conversion(name) != 0 {
			s.WriteString(sh.declaration("declare", name, v, singleQuote))
		}
	}
	for name, body := range sh.funcs {
		fmt.Fprintf(&s, "%s() %s\n", name, functionBody(body))
	}
	for name, value := range sh.alias {
		fmt.Fprintf(&s, "alias %s=%s\n", name, singleQuote(value))
	}
	for name, action := range sh.traps {
		if action == "" || sh.passesOn(name) && name != "DEBUG" {
			fmt.Fprintf(&s, "trap -- %s %s\n", singleQuote(action), name)
		}
	}
	s.WriteString("set --")
	for _, p := range sh.params {
		s.WriteString(" " + singleQuote(p))
	}
	fmt.Fprintf(&s, "\n\x00"+stateHeader, sh.shared.pid, sh.jobs.pid, sh.status, sh.tested, sh.calls, sh.sourced, sh.line, sh.shared.Bash, sh.shared.noScript, sh.name)
	for i, on := range sh.opts {
		s.WriteString(strconv.Itoa(truth(on && i != monitor)))
	}
	return s.String()
}

// stateHeader holds the state that no command can restore. A digit for each option follows it.
const stateHeader = "%d %d %d %d %d %d %d %t %t %q\n"

func functionBody(f *function) string { return programText(f.body) }

// programText prints a node so that it can be parsed again, here-documents included.
func programText(n syntax.Node) string {
	var text strings.Builder
	syntax.NewPrinter().Print(&text, n)
	return rawBytes(text.String())
}

// Resume runs what fork handed over at a descriptor, and returns the exit code.
func Resume(descriptor string, c Config) (int, error) {
	fd, err := strconv.Atoi(descriptor)
	if err != nil {
		return 0, errors.New("cannot resume a shell: only the shell itself does so")
	}
	f := os.NewFile(uintptr(fd), "state")
	text, err := io.ReadAll(f)
	f.Close()
	state, rest, ok := strings.Cut(string(text), "\x00")
	if err != nil || !ok {
		return 0, errors.New("cannot resume a shell: only the shell itself does so")
	}
	sh := New(c)
	header, source, _ := strings.Cut(rest, "\n")
	sh.files = inheritedFiles(append(sh.files, make([]*file, max(fd-len(sh.files), 0))...))
	if sh.runText(state); sh.flow != onward {
		return 2, nil
	}
	_, err = fmt.Sscanf(header+"\n", stateHeader, &sh.shared.pid, &sh.jobs.pid, &sh.status, &sh.tested, &sh.calls, &sh.sourced, &sh.line, &sh.shared.Bash, &sh.shared.noScript, &sh.name)
	if err != nil || len(source) < len(sh.opts) {
		return 0, errors.New("cannot resume a shell: only the shell itself does so")
	}
	for i := range sh.opts {
		sh.opts[i] = source[i] == '0'
	}
	sh.replaceable = true
	sh.runText(source[len(sh.opts):])
	return sh.Exit(), nil
}
