package cli

import (
	"os"
	"syscall"
)

// ExitCode is the exit code that a shell gives for a program that has ended: 128 and the
// number of the signal, if one ended it.
func ExitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
