// Package agent is the update daemon. One goroutine gathers facts, asks package plan for the
// next step and carries it out; operators' commands are handled between steps. The applet
// updated runs it, and so does updatectl on a node where no daemon runs.
package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Options say where an agent runs. NodeOptions returns those of this node.
type Options struct {
	Root   string // below which the configuration is
	Dir    string // persistent state
	Socket string
	// Listener is systemd's for Socket, or nil. With it, the agent may rest.
	Listener net.Listener
	Disk     func() (*bootdisk.Disk, error)
	Host     Host
	Log      logrus.FieldLogger
	// Manual keeps the agent from starting updates and from rebooting unasked.
	Manual bool
	// ReadOnly keeps it from taking any step.
	ReadOnly bool
	Ready    func() // called once the socket accepts commands
}

type agent struct {
	Options
	commands chan request
	refresh  chan chan struct{}
	board    board
	activity activity

	mu        sync.Mutex
	interrupt context.CancelFunc // of the step in progress, if a command may cut it short

	// The rest belongs to the loop.
	disk      *bootdisk.Disk
	slots     bootdisk.State
	record    record
	config    config.Config
	configErr error
	source    source
	exporter  exporter

	platform    manifest.Platform // whose releases it takes; see choosePlatform
	bootSigned  bool              // the running kernel image is signed
	zone        zone
	withdrawals withdrawals
	sentinelErr error

	checks, steps, resumes, unlocks, reports attempt

	countdown  plan.Countdown
	asks       permitAsks
	undrained  gate.Baseline // what worked before the pre-reboot hooks
	blocker    lock.Holder   // the oldest holder when the lock was last refused
	busySince  time.Time     // see plan.Facts
	validated  time.Time
	extensions []string // those that the node named then
	booted     bool
	rebooting  bool
}

// An attempt schedules the retries of one kind of step.
type attempt struct {
	next     time.Time
	failures int
	err      error
}

func (t *attempt) done(err error, limit time.Duration) {
	if err == nil {
		*t = attempt{}
		return
	}
	t.failures++
	t.err, t.next = err, time.Now().Add(plan.Backoff(t.failures, limit, rand.Float64()))
}

// Run serves until ctx is done, or it returns ErrResting.
func Run(ctx context.Context, o Options) (err error) {
	a := &agent{Options: o, commands: make(chan request, 16), refresh: make(chan chan struct{})}
	memory := takeMemory(o.Socket)
	a.disk, err = o.Disk()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.disk.Close()) }()
	dir, err := lockDir(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := a.loadPlatform(); err != nil {
		return err
	}
	if err := a.load(); err != nil {
		return err
	}
	if err := a.loadWithdrawals(); err != nil {
		return err
	}
	if err := a.observe(ctx); err != nil {
		return err
	}
	defer a.exporter.stop()
	a.recall(memory)
	a.activity.add(0)
	a.publish(plan.Next(a.facts()))
	stop, err := a.serve()
	if err != nil {
		return err
	}
	defer stop()
	o.Ready()
	a.endForgottenDrain(ctx)
	return a.loop(ctx)
}

func lockDir(path string) (*os.File, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot lock %s, another updater is running: %w", path, err), dir.Close())
	}
	return dir, nil
}

func (a *agent) loop(ctx context.Context) error {
	var published chan struct{} // somebody waits for the next status
	for ctx.Err() == nil {
		if err := a.observe(ctx); err != nil {
			return err
		}
		facts := a.facts()
		step := plan.Next(facts)
		if a.source.isRecalled() && step.Action != plan.Wait && step.Action != plan.Check {
			a.source, a.checks = source{}, attempt{}
			continue
		}
		if a.ReadOnly {
			step = plan.Step{Action: plan.Wait}
		} else {
			a.keepSentinel(facts)
			a.keepPermit(ctx, step)
		}
		a.publish(step)
		if published != nil {
			close(published)
			published = nil
		}
		// A command never acts on an update whose outcome has not been recorded.
		precedesCommands := step.Action == plan.Conclude
		hasWork := step.Action != plan.Wait && len(a.commands) == 0
		if precedesCommands || hasWork {
			a.perform(ctx, step)
			continue
		}
		pause := a.pause(step)
		if a.mayRest(step) {
			isResting := a.beginRest(ctx)
			if isResting {
				return ErrResting
			}
			if left := a.activity.untilQuiet(); left > 0 {
				pause = min(pause, left)
			}
		}
		select {
		case r := <-a.commands:
			*r.err = a.observe(ctx)
			if *r.err == nil {
				*r.err = a.obey(ctx, r.Command)
			}
			published = r.done
		case published = <-a.refresh:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return nil
}

// keepSentinel asks for a reboot only if the agent leaves it to others. Two that both reboot
// nodes would not respect each other's lock.
func (a *agent) keepSentinel(f plan.Facts) {
	startsNext := f.Phase == plan.Activated && a.slots.Next == f.Version
	a.sentinelErr = nil
	if err := a.requireReboot(startsNext && f.LeftToOperator()); err != nil {
		a.sentinelErr = fmt.Errorf("cannot update /%s: %w", sentinelFile, err)
	}
}

// pause is at most a minute, so that a changed configuration or clock is noticed.
func (a *agent) pause(wait plan.Step) time.Duration {
	pause := time.Minute
	if a.onTrial() || a.booting() {
		pause = 2 * time.Second
	}
	for _, t := range []time.Time{wait.Until, a.checks.next, a.steps.next, a.resumes.next, a.unlocks.next, a.reports.next} {
		// One that has only just passed was still ahead when the step was planned.
		if left := time.Until(t); left > -time.Second {
			pause = min(pause, max(left, 100*time.Millisecond))
		}
	}
	return pause
}

// A request is a command on its way to the loop.
type request struct {
	control.Command
	err  *error
	done chan struct{}
}

func (a *agent) submit(ctx context.Context, command control.Command) error {
	r := request{command, new(error), make(chan struct{})}
	select {
	case a.commands <- r:
	default:
		return errors.New("cannot accept the command: too many others are waiting")
	}
	a.mu.Lock()
	if a.interrupt != nil {
		a.interrupt()
	}
	a.mu.Unlock()
	select {
	case <-r.done:
		return *r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// CheckConfig reports the errors in a file of update settings, or for "" in this node's.
func CheckConfig(file string) error {
	if file != "" {
		return config.CheckFile(file)
	}
	_, err := config.Load("/")
	return err
}
