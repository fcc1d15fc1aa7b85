package openssh

import (
	"os/exec"
	"syscall"
)

// ignoreInterrupts uses a new process group, which keeps the console but gets no Ctrl-C.
func ignoreInterrupts(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
