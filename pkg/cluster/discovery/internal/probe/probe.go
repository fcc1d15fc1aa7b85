// Package probe runs one health check of a service.
package probe

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// ErrUnknown means that the check could not be made, so the last verdict stands.
var ErrUnknown = errors.New("the check has no result")

// Down is a failure that counts at once, whatever the check's limit of failures.
type Down string

func (d Down) Error() string { return string(d) }

// An Engine checks containers.
type Engine interface {
	Health(service.Run) error
	Exec(ctx context.Context, container service.Run, command string) error
	// FrozenSince reports whether a backup has frozen the container, or another of its group, since then.
	FrozenSince(ctx context.Context, container service.Run, then time.Time) bool
}

// Check returns nil if the service at endpoint is healthy.
func Check(ctx context.Context, d service.Definition, endpoint netip.AddrPort, engine Engine) error {
	if d.Process.PID != 0 && !Running(d.Process) {
		return Down("the process has exited")
	}
	began := time.Now()
	err := checkInTime(ctx, d, endpoint, engine)
	_, isDown := errors.AsType[Down](err)
	mayBeFrozen := err != nil && !isDown && d.Container.ID != ""
	if mayBeFrozen && engine.FrozenSince(ctx, d.Container, began) {
		return fmt.Errorf("%w: a backup has paused the application", ErrUnknown)
	}
	return err
}

func checkInTime(ctx context.Context, d service.Definition, endpoint netip.AddrPort, engine Engine) error {
	ctx, cancel := context.WithTimeout(ctx, d.Check.Timeout)
	defer cancel()
	err := checkUnit(ctx, d.Unit)
	if err == nil {
		err = check(ctx, d, endpoint, engine)
	}
	if err != nil && ctx.Err() != nil && !errors.Is(err, ErrUnknown) {
		return fmt.Errorf("the check timed out after %s", d.Check.Timeout)
	}
	return err
}

func check(ctx context.Context, d service.Definition, endpoint netip.AddrPort, engine Engine) error {
	switch d.Check.Kind {
	case service.CheckTCP:
		conn, err := dial(ctx, "tcp", endpoint.String())
		if err == nil {
			_ = conn.Close() // connecting was the check
		}
		return err
	case service.CheckHTTP, service.CheckHTTPS:
		return get(ctx, string(d.Check.Kind)+"://"+endpoint.String()+d.Check.Argument)
	case service.CheckContainer:
		return engine.Health(d.Container)
	case service.CheckExec:
		if d.Container.ID != "" { // labels come with images: never run them on the node
			return engine.Exec(ctx, d.Container, d.Check.Argument)
		}
		return Run(ctx, []string{"SERVICE_ADDRESS=" + endpoint.Addr().String(), fmt.Sprint("SERVICE_PORT=", endpoint.Port())}, "/bin/sh", "-c", d.Check.Argument)
	}
	return nil
}

// Identify returns the running process with a PID.
func Identify(pid int) (service.Process, error) {
	p, err := proc.Root.Brief(pid)
	exited := err == nil && p.State == 'Z' && p.Threads <= 1
	if err != nil || exited {
		return service.Process{}, fmt.Errorf("no process has the PID %d", pid)
	}
	return service.Process{PID: pid, Start: uint64(p.Start)}, nil
}

// Running reports whether a process has not exited.
func Running(p service.Process) bool {
	now, err := Identify(p.PID)
	return err == nil && now == p
}

func checkUnit(ctx context.Context, unit string) error {
	if unit == "" {
		return nil
	}
	err := Run(ctx, nil, "systemctl", "is-active", unit)
	const inactive, noSuchUnit = 3, 4
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && slices.Contains([]int{inactive, noSuchUnit}, exit.ExitCode()) {
		return Down(unit + " is not active")
	}
	return err
}

// get uses no proxy and follows no redirect, so it reaches nothing but the service. Like a
// kubelet's probe it does not verify the certificate, which cannot name a published port's address.
func get(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "noded health check")
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode < 200 || response.StatusCode >= 400 {
		return fmt.Errorf("GET %s: status %d", url, response.StatusCode)
	}
	return nil
}

// Run runs a command with additional environment variables, and kills its process group when
// ctx ends. The error holds the start of its output.
func Run(ctx context.Context, env []string, command ...string) error {
	var output Output
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), env...), &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return output.Explain(err)
	}
	return nil
}

// maxOutput fits into the reason for a halted rollout, and holds an error that follows some notices.
const maxOutput = 800

// Output keeps the start of what a command prints.
type Output struct{ kept bytes.Buffer }

func (o *Output) Write(p []byte) (int, error) {
	o.kept.Write(p[:min(len(p), maxOutput-o.kept.Len())])
	return len(p), nil
}

// Explain adds the output to err, quoted.
func (o *Output) Explain(err error) error {
	if text := strings.TrimSpace(o.kept.String()); text != "" {
		return fmt.Errorf("%w: %q", err, text)
	}
	return err
}
