package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/signame"
)

// patience is how long a container may take to stop if nothing else is said; Docker's.
const patience = 10 * time.Second

func notRunning(r *Record) error {
	if r.Status == container.StateRestarting {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("Container %s is restarting, wait until the container is running", r.ID))
	}
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf("container %s is not running", r.ID))
}

// Kill sends a signal to a container's first process.
func (e *Engine) Kill(c *Container, signal syscall.Signal) error {
	allowFreeze := c.keepThawed()
	defer allowFreeze()
	r := c.Record()
	if r.Status == container.StateRestarting && signal == unix.SIGKILL {
		allowFreeze() // a freeze that has work would wait for it
		c.work.Lock()
		defer c.work.Unlock()
		return e.kill(c)
	}
	if !r.Running() {
		return notRunning(&r)
	}
	if signal == unix.SIGKILL || signal == stopSignal(&r) {
		if noted, err := e.halt(c); err != nil || !noted.Running() {
			return err
		}
	}
	if err := e.send(&r, signal); err != nil {
		return err
	}
	if signal == unix.SIGKILL { // nothing can refuse it: who hears of success finds the container ended
		ctx, cancel := context.WithTimeout(e.ctx, patience)
		defer cancel()
		_, err := e.Wait(ctx, c, container.WaitConditionNotRunning)
		return err
	}
	return nil
}

// settling is how long a program has after its start to catch signals.
const settling = 250 * time.Millisecond

// send sends a signal to a container's first process. The kernel drops what that one does not
// catch, so a program that has only just begun gets a moment to do so.
func (e *Engine) send(r *Record, signal syscall.Signal) error {
	for signal != unix.SIGKILL && time.Since(r.StartedAt) < settling && !catches(r.PID, signal) {
		time.Sleep(time.Millisecond)
	}
	e.Events.Container("kill", r, map[string]string{"signal": fmt.Sprint(int(signal))}) // BEFORE it can die of it
	return e.runtime.Kill(r.ID, signal, false)
}

// catches says whether a process has a handler for a signal.
func catches(pid int, signal syscall.Signal) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return true // it has ended
	}
	if strings.HasPrefix(string(status), "Name:\trunc:[") {
		return false // it is not yet the container's program
	}
	_, rest, _ := strings.Cut(string(status), "\nSigCgt:\t")
	mask, _, _ := strings.Cut(rest, "\n")
	caught, _ := strconv.ParseUint(mask, 16, 64)
	return caught>>(signal-1)&1 == 1
}

// halt notes that a person wants a container to end, so that no policy starts it again, and
// returns the record as it is then: the container may have ended by itself. It notes nothing when
// the machine ends: that may be at any moment.
func (e *Engine) halt(c *Container) (noted Record, err error) {
	err = e.insist(c, func(r *Record) {
		if r.Stopped = r.Stopped || !e.ending.Load(); r.Status == container.StateRestarting {
			r.Status = container.StateExited
		}
		noted = *r
	})
	return noted, err
}

// kill ends a container and waits for its end. The caller holds work.
func (e *Engine) kill(c *Container) error {
	r, err := e.halt(c)
	if err != nil || !r.Running() { // its PID is 0, which for unix.Kill is the engine with its whole group
		return err
	}
	if err := e.send(&r, unix.SIGKILL); err != nil && c.Record().PID == r.PID {
		if err := unix.Kill(r.PID, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	_, err = e.Wait(e.ctx, c, container.WaitConditionNotRunning)
	return err
}

func stopSignal(r *Record) syscall.Signal {
	if s, err := signame.Parse(r.Config.StopSignal); err == nil {
		return s
	}
	return unix.SIGTERM
}

// A Halt says how a container is to end. The zero value is what its configuration says.
type Halt struct {
	Signal syscall.Signal // that asks it to
	Wait   *time.Duration // until it is killed; negative for ever
}
