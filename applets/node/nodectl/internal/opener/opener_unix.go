//go:build unix

package opener

import (
	"os/exec"
	"runtime"
	"syscall"
)

// Command returns the command that shows a file in the desktop's program for it.
func Command(file string) *exec.Cmd {
	program := "xdg-open"
	if runtime.GOOS == "darwin" {
		program = "open"
	}
	cmd := exec.Command(program, file)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not close it
	return cmd
}
