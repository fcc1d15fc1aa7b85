package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// ended does what is to be done when a container's process has ended by itself or was killed.
func (e *Engine) ended(c *Container, atStart bool) {
	r := c.Record()
	log := e.config.Log.WithField("container", r.ID)
	end, err := shim.ReadEnd(e.run(r.ID))
	seen := err == nil
	if !seen { // the shim was killed, or the machine
		end = shim.End{Code: 255, At: time.Now()}
		if !errors.Is(err, fs.ErrNotExist) {
			log.WithError(err).Warn("cannot read the container's exit status")
		}
	}
	kills, err := runtime.OOMKills(e.cgroup(&r))
	if err != nil {
		log.WithError(err).Debug("cannot read the container's OOM kill count")
	}
	if seen {
		_ = e.runtime.Forget(r.ID, e.cgroup(&r)) // if that fails, clean takes the long way and says why
	}
	if atStart && r.More.Outside {
		defer e.settleLater(c) // see cleanAtStart
	} else if err := e.clean(r.ID); err != nil {
		e.leftovers.note(containerLeftover(r.ID), err)
		defer e.settleLater(c)
	}
	e.unmountVolumes(&r)
	if h := c.Health(); h != nil {
		h.Status = container.Unhealthy
		c.setHealth(h)
	}
	ending := e.ending.Load()
	again, off := false, spec.IsSystem(r.Host) && end.Code == poweredOff && !ending
	c.exit.Lock()
	err = e.insist(c, func(r *Record) {
		r.Status, r.PID, r.Shim, r.Ports = container.StateExited, 0, 0, nil
		r.Networks = unplugged(r)
		if again = !ending && restarts(r, end.Code); again { // a person may have stopped it just now
			r.Status = container.StateRestarting
		}
		r.ExitCode, r.FinishedAt, r.OOMKilled, r.Stopped = end.Code, end.At.UTC(), kills > 0, r.Stopped || off
	})
	if err != nil {
		log.WithError(err).Error("cannot store the container's exit status")
	}
	if kills > c.kills.Swap(0) {
		e.reportOOM(&r)
	}
	e.tellNetworks(events.ActionDisconnect, &r)
	e.Events.Container("die", &r, map[string]string{"exitCode": strconv.Itoa(end.Code), "execDuration": strconv.Itoa(int(end.At.Sub(r.StartedAt).Seconds()))})
	c.exit.Unlock()
	for _, p := range r.Mounts {
		if p.Type == mount.TypeVolume {
			e.tellVolume(events.ActionUnmount, &r, p)
		}
	}
	switch {
	case again:
		e.tasks.Go(func() { e.restartLater(c, end.At.Sub(r.StartedAt)) })
	case r.Host.AutoRemove && r.Departure == nil:
		e.autoRemove(c)
	}
}

// autoRemove removes a container that was made with --rm, and has exited.
func (e *Engine) autoRemove(c *Container) {
	e.retry("the exited container "+c.Record().ID, func() error {
		c.work.Lock()
		defer c.work.Unlock()
		if r := c.Record(); !r.idle() { // a restart or a migration was quicker
			return nil
		}
		return e.remove(c, true)
	})
}

// restarts says whether a container's policy starts it again.
func restarts(r *Record, code int) bool {
	policy := r.Host.RestartPolicy
	switch {
	case r.Stopped:
		return false
	case spec.IsSystem(r.Host) && (code == poweredOff || code == rebooted):
		return code == rebooted
	case policy.IsAlways(), policy.IsUnlessStopped():
		return true
	case policy.IsOnFailure():
		return code != 0 && (policy.MaximumRetryCount == 0 || r.Restarts < policy.MaximumRetryCount)
	}
	return false
}

// Waits between restarts: doubled each time, until a run lasted long enough.
const (
	firstRestart = 100 * time.Millisecond
	lastRestart  = time.Minute
	longEnough   = 10 * time.Second
)

func (e *Engine) restartLater(c *Container, lasted time.Duration) {
	c.mu.Lock()
	if c.wait = min(max(c.wait*2, firstRestart), lastRestart); lasted > longEnough {
		c.wait = firstRestart
	}
	wait := c.wait
	c.mu.Unlock()
	if !clock.Sleep(e.ctx, wait) {
		return
	}
	e.awaitOthers(c)
	c.work.Lock()
	defer c.work.Unlock()
	if r := c.Record(); r.Status != container.StateRestarting || e.ending.Load() {
		return // a person was quicker, or the machine ends
	}
	err := e.insist(c, func(r *Record) { r.Restarts++ })
	if err != nil {
		e.config.Log.WithError(err).WithField("container", c.Record().ID).Error("cannot restart the container")
		return
	}
	e.startByPolicy(c)
}

// adopt finds out what became of a container while there was no engine.
func (e *Engine) adopt(c *Container) {
	if e.resumeRemoval(c) {
		return
	}
	r := c.Record()
	e.resumeCreation(&r)
	if len(r.Arriving) > 0 {
		if _, err := e.arrived(c); err != nil {
			e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot complete the incoming migration")
		}
	}
	if r.Departure != nil { // the connection is gone, in any case
		if !r.Departure.Decided {
			e.tasks.Go(func() {
				if err := e.Stay(c); err != nil {
					e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot restart the container after a failed migration")
				}
			})
		}
		if !r.Running() {
			return
		}
	}
	if r.Running() && e.isShim(r.Shim, r.ID) {
		if r.Status != container.StatePaused { // it may have stood still for a commit
			if err := e.runtime.Thaw(r.ID); err != nil {
				e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot unfreeze the container")
			}
		}
		e.showToCAdvisor(r.ID) // an earlier release may have started it
		e.watch(c, r.Shim)
		return
	}
	if r.Running() {
		e.ended(c, true)
		return
	}
	if r.Host.AutoRemove && r.Status == container.StateExited && !r.Arrived {
		e.autoRemove(c)
		return
	}
	if startsWithDaemon(&r) {
		e.tasks.Go(func() {
			e.awaitOthers(c)
			c.work.Lock()
			defer c.work.Unlock()
			now := c.Record()
			if now.Status == r.Status && now.Stopped == r.Stopped { // or a person was quicker
				e.startByPolicy(c)
			}
		})
	}
}

// othersStart is how long a container waits for those that it cannot start without.
const othersStart = 30 * time.Second

// others returns the containers that one is linked to or shares a namespace with.
func (r *Record) others() []string {
	others := slices.Collect(maps.Values(r.Links))
	for _, mode := range []string{string(r.Host.NetworkMode), string(r.Host.IpcMode), string(r.Host.PidMode)} {
		if id, ok := strings.CutPrefix(mode, inContainer); ok {
			others = append(others, id)
		}
	}
	return others
}

// awaitOthers waits until they run: after a restart of the machine all start at once.
func (e *Engine) awaitOthers(c *Container) {
	r := c.Record()
	r.Host, _ = e.resolveShared(&r)
	ctx, cancel := context.WithTimeout(e.ctx, othersStart)
	defer cancel()
	for _, id := range r.others() {
		if other, err := e.Find(id); err == nil {
			other.await(ctx, other.record.Running)
		}
	}
}

// isShim says whether a process is a container's shim, and not another one with its number.
func (e *Engine) isShim(pid int, id string) bool {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return err == nil && strings.Contains(string(line), "boxshim\x00"+e.run(id)+"\x00")
}

// A Condition is what Wait waits for.
type Condition = container.WaitCondition

// Wait returns the exit code when the condition has come true.
func (e *Engine) Wait(ctx context.Context, c *Container, condition Condition) (code int, err error) {
	return e.WaitSince(ctx, c, condition, c.Record().FinishedAt)
}

// WaitSince is Wait from the moment when the container's FinishedAt was finished.
func (e *Engine) WaitSince(ctx context.Context, c *Container, condition Condition, finished time.Time) (code int, err error) {
	c.mu.Lock()
	for {
		r, removed, changed := c.record, c.removed, c.changed
		c.mu.Unlock()
		exited := !r.FinishedAt.Equal(finished) // even if its policy starts it again
		stopped := exited || !r.Running() && r.Status != container.StateRestarting
		switch condition {
		case container.WaitConditionRemoved:
			stopped = removed
		case container.WaitConditionNextExit:
			stopped = exited || removed
		}
		if stopped {
			return r.ExitCode, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-e.ctx.Done():
			return 0, errors.New("the daemon is shutting down")
		}
		c.mu.Lock()
	}
}

func (e *Engine) logPath(id string) string { return filepath.Join(e.dir(id), id+"-json.log") }
