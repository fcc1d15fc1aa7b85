package engine

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/containerd/errdefs"
)

// libcontainer's init reports why a program did not start as text, through a pipe, so no type or errno
// arrives. Only this file reads that text. TestWhyAProgramDoesNotStart checks it against libcontainer.

// A shell's exit codes for a program that it cannot start.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
)

func mentions(err error, phrases ...string) bool {
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(err.Error(), phrase) })
}

func isMissingProgram(err error) bool {
	return mentions(err, exec.ErrNotFound.Error(), syscall.ENOENT.Error())
}

func isNotExecutable(err error) bool {
	return mentions(err, syscall.EACCES.Error(), syscall.EISDIR.Error())
}

// startExitCode is the exit code of a container that failed to start.
func startExitCode(err error) int {
	if isNotExecutable(err) {
		return exitNotExecutable
	}
	return exitNotFound
}

// execExitCode is the exit code of a further process that failed to start.
func execExitCode(err error) int {
	if isMissingProgram(err) {
		return exitNotFound
	}
	return exitNotExecutable
}

// reason puts why a process did not start into Docker's words, which begin with doing.
func reason(doing string, err error) error {
	why := err.Error()
	if at := strings.Index(why, "unable to start container process"); at > 0 {
		why = why[at:] // what stands before names the container, which everybody knows
	}
	message := doing + ": " + why
	switch {
	case mentions(err, "error setting rlimit", "cgroup config"):
		return errors.New(message + "; the kernel refuses this limit: use another value, or omit it")
	case isMissingProgram(err), isNotExecutable(err):
		return errdefs.ErrInvalidArgument.WithMessage(message)
	}
	return errors.New(message)
}
