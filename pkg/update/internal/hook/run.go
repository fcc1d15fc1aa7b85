package hook

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	// timeout is how long one hook may run.
	timeout   = 30 * time.Minute
	maxOutput = 4 << 10
	unit      = "corebox-update-hook.service"
)

// A Failure is a hook that did not exit with 0.
type Failure struct {
	Path   string
	Reason string // the last line that it printed, or else how it ended
}

func (f Failure) Error() string { return fmt.Sprintf("the hook %s failed: %s", f.Path, f.Reason) }

// A Runner runs one hook at a time.
type Runner struct {
	Log string // the file that takes a hook's output
	// AsUnit runs hooks in a transient unit, outside the caller's sandbox, and not as children.
	AsUnit bool
}

// Run returns the end of what a hook printed. Whatever the hook has started ends with it.
// env holds NAME=VALUE.
func (r Runner) Run(ctx context.Context, path string, env []string) (output string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it has not finished after %v", timeout))
	defer cancel()
	log, err := os.OpenFile(r.Log, os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return "", fmt.Errorf("cannot keep the output of hooks: %w", err)
	}
	defer func() { _ = log.Close() }()
	if r.AsUnit {
		err = runUnit(ctx, path, env, log)
	} else {
		err = runChild(ctx, path, env, log)
	}
	output = tail(log)
	switch {
	case err == nil:
		return output, nil
	case ctx.Err() != nil:
		return output, Failure{Path: path, Reason: context.Cause(ctx).Error()}
	}
	lastLine := output[strings.LastIndex(output, "\n")+1:]
	return output, Failure{Path: path, Reason: cmp.Or(lastLine, err.Error())}
}

func runChild(ctx context.Context, path string, env []string, log *os.File) error {
	cmd := exec.CommandContext(ctx, path)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }() // the group is usually empty
	return cmd.Wait()
}

func runUnit(ctx context.Context, path string, env []string, log *os.File) error {
	stopUnit() // an updater that was killed may have left it
	defer stopUnit()
	args := []string{
		"--quiet", "--collect", "--unit=" + unit, "--description=Hook of an update", "--service-type=oneshot", "--uid=root",
		"--expand-environment=no", "--property=TimeoutStopSec=10", "--property=StandardOutput=append:" + log.Name(),
	}
	for _, variable := range env {
		args = append(args, "--setenv="+variable)
	}
	message, err := exec.CommandContext(ctx, "systemd-run", append(args, "--", path)...).CombinedOutput()
	if err != nil && len(message) > 0 {
		return fmt.Errorf("systemd-run: %s", strings.TrimSpace(string(message)))
	}
	if err != nil {
		return fmt.Errorf("it gave no reason; see 'journalctl -u %s'", unit)
	}
	return nil
}

func stopUnit() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = exec.CommandContext(ctx, "systemctl", "stop", unit).Run() // it fails if there is no such unit
}

func tail(log *os.File) string {
	info, err := log.Stat()
	if err != nil {
		return ""
	}
	text := make([]byte, min(info.Size(), maxOutput))
	n, _ := log.ReadAt(text, info.Size()-int64(len(text))) // it only adds detail
	return strings.TrimSpace(string(text[:n]))
}
