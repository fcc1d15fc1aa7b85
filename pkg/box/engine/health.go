package engine

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

// What a health check does if nothing else is said; Docker's.
const (
	checkEvery   = 30 * time.Second
	checkEarly   = 5 * time.Second // in the start period
	checkTimeout = 30 * time.Second
	checkRetries = 3
	checkLog     = 5    // results that are kept
	checkOutput  = 4096 // bytes of each
)

// healthCommand returns what checks a container, or nil.
func healthCommand(r *Record) []string {
	h := r.Config.Healthcheck
	if h == nil || len(h.Test) < 2 {
		return nil
	}
	switch h.Test[0] {
	case "CMD":
		return h.Test[1:]
	case "CMD-SHELL":
		shell := r.Config.Shell
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
		return append(shell[:len(shell):len(shell)], strings.Join(h.Test[1:], " "))
	}
	return nil
}

// Health returns how the last checks of a container went, or nil if it has none.
func (c *Container) Health() *container.Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.health == nil {
		return nil
	}
	return new(*c.health)
}

func either(d, otherwise time.Duration) time.Duration {
	if d > 0 {
		return d
	}
	return otherwise
}

// check looks again and again whether a container is healthy, until the
// context ends.
func (e *Engine) check(ctx context.Context, c *Container, command []string) {
	r := c.Record()
	h := r.Config.Healthcheck
	retries := cmp.Or(h.Retries, checkRetries)
	for overdue := sinceLastProbe(c.Health()); ; overdue = 0 {
		every := either(h.Interval, checkEvery)
		if early := time.Since(r.StartedAt) < h.StartPeriod; early && c.Health().Status == container.Starting {
			every = either(h.StartInterval, min(every, checkEarly))
		}
		due := time.Now().Add(every - overdue)
		result := e.probeEarly(ctx, c, command, due)
		if result == nil && !clock.Sleep(ctx, time.Until(due)) {
			return
		}
		began := time.Now()
		if c.Record().Status == container.StatePaused || c.frozenSince(began) {
			continue
		}
		if result == nil {
			result = e.probe(ctx, c, command, either(h.Timeout, checkTimeout))
		}
		if ctx.Err() != nil {
			return
		}
		if result.ExitCode != 0 && c.frozenSince(began) {
			continue
		}
		now := c.Health()
		before := now.Status
		now.Log = append(now.Log[max(0, len(now.Log)-checkLog+1):len(now.Log):len(now.Log)], result)
		switch {
		case result.ExitCode == 0:
			now.Status, now.FailingStreak = container.Healthy, 0
			e.setReady(&r, true)
		case before == container.Starting && result.End.Sub(r.StartedAt) < h.StartPeriod: // it may take its time
		default:
			if now.FailingStreak++; now.FailingStreak >= retries {
				now.Status = container.Unhealthy
			}
		}
		e.saveHealth(ctx, c, now)
		if now.Status != before {
			e.Events.Container(events.Action("health_status: "+string(now.Status)), &r, nil)
		}
		if now.Status == container.Unhealthy {
			e.actOnFailure(c, &r)
		}
	}
}

// probeEarly checks a container that is not healthy more often while its application is closed, because each wait is then downtime.
// It returns the first check that passes before a time, or nil. Failures do not count.
func (e *Engine) probeEarly(ctx context.Context, c *Container, command []string, until time.Time) *container.HealthcheckResult {
	r := c.Record()
	application := projectdir.Local{Root: nodeRoot(), Group: r.Config.Labels[group.GroupLabel]}
	for c.Health().Status != container.Healthy && entrance.IsClosed(application) {
		// The pause grows, so that an upgrade does not take the checks for the work of a migration.
		pause := min(max(time.Since(r.StartedAt)/10, 250*time.Millisecond), checkEarly)
		if time.Until(until) < pause || !clock.Sleep(ctx, pause) {
			break
		}
		if c.Record().Status == container.StatePaused || c.frozenSince(time.Now()) {
			continue
		}
		if result := e.probe(ctx, c, command, either(r.Config.Healthcheck.Timeout, checkTimeout)); result.ExitCode == 0 {
			return result
		}
	}
	return nil
}

func (c *Container) setHealth(h *container.Health) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health = h
	c.tell()
}

// probe runs one check.
func (e *Engine) probe(ctx context.Context, c *Container, command []string, timeout time.Duration) *container.HealthcheckResult {
	result := &container.HealthcheckResult{Start: time.Now(), ExitCode: -1}
	defer func() { result.End = time.Now() }()
	x, err := e.Exec(c, container.ExecCreateRequest{Cmd: command, AttachStdout: true, AttachStderr: true})
	if err != nil {
		result.Output = err.Error()
		return result
	}
	streams, err := e.ExecStart(ctx, x, false)
	if err != nil {
		result.Output = err.Error()
		return result
	}
	defer streams.Close()
	kill := func() {
		if pid, _ := x.State(); pid != 0 {
			unix.Kill(-pid, unix.SIGKILL) // the runtime has made it a group leader; dockerd leaves its children running
			unix.Kill(pid, unix.SIGKILL)
		}
	}
	late := time.AfterFunc(timeout, kill)
	defer late.Stop()
	stop := context.AfterFunc(e.ctx, kill) // the next daemon would not end it
	defer stop()
	var output []byte
	for buffer := make([]byte, checkOutput); ; {
		_, content, err := streams.Next(buffer)
		if err != nil {
			break
		}
		output = append(output, content[:min(len(content), checkOutput-len(output))]...)
	}
	select {
	case <-x.Done():
	case <-e.ctx.Done(): // nobody notes its end any more, and Close waits for this
		return result
	}
	result.Output = string(output)
	if !late.Stop() {
		result.Output = "Health check exceeded timeout (" + timeout.String() + ")"
		if len(output) > 0 {
			result.Output += ": " + string(output)
		}
		return result
	}
	_, code := x.State()
	result.ExitCode = *code
	return result
}
