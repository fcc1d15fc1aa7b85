package xargs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/applets/shell/printf"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Exit codes that POSIX and GNU xargs have beside those of every applet.
const (
	exitCommandFailed = 123 // with 1 to 125
	exitCommandStops  = 124 // it ended with 255, which means: run no more
	exitCommandKilled = 125
)

// A runner runs commands, several at a time if asked to.
type runner struct {
	call       *cli.Call
	parallel   int // 0: no limit
	trace, ask bool
	stdin      *os.File // nil: commands find nothing there, for the items are in it
	hasOwnEcho func() bool

	running int
	ended   chan error
	code    int
}

// start runs a command as soon as there is room. An error means that no more shall run.
func (r *runner) start(argv []string) error {
	for r.parallel > 0 && r.running >= r.parallel {
		if err := r.collect(); err != nil {
			return err
		}
	}
	r.call.Out.Flush()
	line := strings.Join(argv, " ")
	if r.ask && !r.agreed(line) {
		return nil
	}
	if r.trace {
		fmt.Fprintln(r.call.Err, line)
	}
	if argv[0] == "echo" && r.hasOwnEcho() {
		return r.echo(argv[1:])
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if r.stdin != nil {
		cmd.Stdin = r.stdin
	}
	if err := cmd.Start(); err != nil {
		code := cli.ExitCannotExecute
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			code = cli.ExitNotFound
		}
		err = cmp.Or(errors.Unwrap(err), err)
		return cli.ExitWith(code, cli.Cannot("run", argv[0], err))
	}
	r.running++
	go func() { r.ended <- cmd.Wait() }()
	if r.parallel == 1 {
		return r.collect()
	}
	return nil
}

// isOwnEcho reports whether the echo in PATH is this program, which then need not start again for each command line.
func isOwnEcho() bool {
	path, err := exec.LookPath("echo")
	if err != nil {
		return false
	}
	echo, echoErr := os.Stat(path)
	self, selfErr := os.Stat("/proc/self/exe")
	return echoErr == nil && selfErr == nil && os.SameFile(echo, self)
}

func (r *runner) echo(args []string) error {
	call := *r.call
	call.Name, call.Args = "echo", args
	err := printf.Echo(&call)
	if flushErr := call.Out.Flush(); flushErr != nil {
		return cli.ExitWith(exitCommandFailed, flushErr)
	}
	return err
}

// collect waits for one command to end.
func (r *runner) collect() error {
	err := <-r.ended
	r.running--
	var exit *exec.ExitError
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &exit):
		return err
	case exit.ExitCode() == 255:
		return cli.ExitWith(exitCommandStops, errors.New("a command exited with status 255; aborting"))
	case exit.ExitCode() < 0:
		return cli.ExitWith(exitCommandKilled, fmt.Errorf("a command was killed by a signal: %w", err))
	}
	r.code = exitCommandFailed
	return nil
}

// wait lets every command end. err is why no more were started, if there is a reason.
func (r *runner) wait(err error) error {
	for r.running > 0 {
		err = cmp.Or(err, r.collect())
	}
	if err == nil && r.code != 0 {
		return cli.Exit(r.code)
	}
	return err
}

// agreed asks on the terminal: standard input has the items.
func (r *runner) agreed(line string) bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		r.call.Warn(cli.Cannot("prompt on", "/dev/tty", err))
		return false
	}
	defer terminal.Close()
	call := *r.call
	call.In = terminal
	return call.Ask("run %s", line)
}
