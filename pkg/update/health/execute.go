package health

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"time"
)

const maxOutput = 4 << 10

// execute runs one line of a check. Neither its children nor endless output can hold up the
// caller once ctx is done.
func execute(ctx context.Context, command string) ([]byte, error) {
	var output head
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdout, cmd.Stderr = &output, &output
	if ctx.Done() != nil { // otherwise it stays where the terminal's ctrl-C reaches it
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	}
	cmd.WaitDelay = 5 * time.Second
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // it succeeded, and left a background process
	}
	return output, err
}

// A head keeps the first maxOutput bytes that are written to it.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxOutput-len(*h))]...)
	return len(p), nil
}
