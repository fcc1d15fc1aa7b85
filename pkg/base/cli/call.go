// Package cli is how an applet talks to the person, or the script, that called it:
// options in, help and errors out, one table of exit codes. It knows no applet.
// Every package under applets/ uses it; nothing under pkg/ but cli/verb does.
//
// What goes where: results to Out, everything else to Err as "name: cannot ...",
// without a capital at the start or a full stop at the end. An error says what to
// do next where a person can do something.
package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/date"
)

// Exit codes, the same for every applet. Tools whose codes POSIX sets (grep, test,
// diff) return theirs with Exit.
const (
	ExitOK            = 0
	ExitFailure       = 1   // something asked for could not be done
	ExitUsage         = 2   // the command line was wrong; nothing was done
	ExitCannotExecute = 126 // a program was found but could not be run
	ExitNotFound      = 127 // no such applet or program
)

// An Applet is one row of the table that corebox dispatches on.
type Applet struct {
	Name    string            // as it is typed
	Group   string            // where --list shows it
	Summary string            // one line, no full stop
	Main    func(*Call) error // nil is exit code 0; see Run
	NoLink  bool              // `corebox --install` leaves this name to another program
}

// A Call is one use of an applet.
type Call struct {
	Name string   // what the applet was called by
	Args []string // what followed the name
	In   io.Reader
	Out  *bufio.Writer // flushed by Run; a tool that streams flushes by itself
	Err  io.Writer

	// WriteFailure is the exit code if Out cannot be written, for a tool whose code 1 is a result, such as "no match".
	WriteFailure int

	summary      string
	failed       bool
	stdout       *os.File // what Out writes to, if Run has made the call
	outputWarned bool
}

// Run calls the applet with the process's own input and output, prints the error it
// returns, and gives the exit code of the process.
func (a Applet) Run(name string, args []string) int {
	date.UseRule()
	c := &Call{
		Name: name, Args: args, summary: a.Summary,
		In: os.Stdin, Out: bufio.NewWriterSize(os.Stdout, 64<<10), Err: os.Stderr, stdout: os.Stdout,
	}
	code := c.exitCode(a.Main(c))
	if err := c.Out.Flush(); err != nil && !errors.Is(err, syscall.EPIPE) {
		c.Warn(Cannot("write", "standard output", err))
		code = max(code, ExitFailure, c.WriteFailure)
	}
	return code
}

func (c *Call) exitCode(err error) int {
	var exit *exitError
	switch {
	case err == nil && c.failed:
		return ExitFailure
	case err == nil, errors.Is(err, errHelp):
		return ExitOK
	case errors.As(err, &exit):
		if exit.err != nil {
			c.Warn(err)
		}
		return exit.code
	}
	c.Warn(err)
	return ExitFailure
}

// Warn prints err under the applet's name and makes the exit code a failure, for a
// tool that goes on with its next operand. Output so far comes first.
// A failure to write standard output is printed once, and as that, whatever the tool was doing.
func (c *Call) Warn(err error) {
	c.Fail()
	flushErr := c.Out.Flush()
	if flushErr != nil && c.stdout != nil && outputFailure(flushErr) == nil {
		c.Out.Reset(c.stdout) // after io.Copy, a bufio.Writer also repeats an error of the reader
	}
	if failure := outputFailure(err); failure != nil {
		if c.outputWarned {
			return
		}
		c.outputWarned, err = true, Cannot("write", "standard output", failure)
	}
	fmt.Fprintf(c.Err, "%s: %v\n", c.Name, err)
}

// outputFailure returns the failed write to standard output that err wraps, or nil.
func outputFailure(err error) *fs.PathError {
	failure, ok := errors.AsType[*fs.PathError](err)
	if !ok || failure.Op != "write" || failure.Path != os.Stdout.Name() {
		return nil
	}
	return failure
}

// Fail makes the exit code a failure without a word, for options such as --quiet.
func (c *Call) Fail() { c.failed = true }

type exitError struct {
	code int
	err  error // nil: end in silence
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// Exit ends the applet with a code and no message.
func Exit(code int) error { return &exitError{code: code} }

// IsSilent reports whether an error is from Exit.
func IsSilent(err error) bool {
	exit, isExit := errors.AsType[*exitError](err)
	return isExit && exit.err == nil
}

// ExitWith ends the applet with a code and prints err.
func ExitWith(code int, err error) error { return &exitError{code, err} }

// Usagef is an error in what was typed: exit code 2. The text begins with "cannot".
func Usagef(format string, args ...any) error {
	return &exitError{ExitUsage, fmt.Errorf(format, args...)}
}

// Cannot says "cannot open notes.txt: no such file or directory" for any error of
// package os, whose own text would name the system call and the path again.
func Cannot(verb, object string, err error) error {
	var pathErr *fs.PathError
	var linkErr *os.LinkError
	var callErr *os.SyscallError
	switch {
	case outputFailure(err) != nil:
		err = outputError{outputFailure(err)}
	case errors.As(err, &pathErr):
		err = pathErr.Err
	case errors.As(err, &linkErr):
		err = linkErr.Err
	case errors.As(err, &callErr):
		err = callErr.Err
	}
	return fmt.Errorf("cannot %s %s: %w", verb, object, err)
}

// An outputError prints only its reason, and still lets Warn find the failed write.
type outputError struct{ failure *fs.PathError }

func (e outputError) Error() string { return e.failure.Err.Error() }
func (e outputError) Unwrap() error { return e.failure }
