//go:build !windows

package openssh

import "os/exec"

// ignoreInterrupts relies on ssh, which leaves an ignored signal ignored. In a process group of its
// own, it could not prompt on the terminal.
func ignoreInterrupts(cmd *exec.Cmd) {
	cmd.Args = append([]string{"sh", "-c", `trap '' INT; exec "$@"`, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
}
