package fence

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

const (
	tick = 200 * time.Millisecond
	// readyWithin is how long new connections wait for the services of a new holder.
	readyWithin = 20 * time.Second
	// lastRequests is how long connections that were just accepted get to send their request.
	lastRequests = time.Second
)

// A guard's loops never wait for systemd, boxd or noded, so that none of them can make it late.
type guard struct {
	Files
	log      *logrus.Entry
	lock     lockfile.Lock
	term     Term
	floating *floating
}

// Guard runs the units of a lock until its term or ctx ends. It returns nil when nothing of them
// is left. After a crash or an error, the next call goes on.
func Guard(ctx context.Context, f Files, log *logrus.Entry) error {
	before, err := jsonfile.ReadOptional[state](f.path(stateExtension))
	if err != nil {
		return err
	}
	if before.Phase == Idle {
		before = state{Lock: f.Term().Lock, Phase: Starting}
	}
	if before.Lock.Name == "" {
		log.Info("this node does not hold the lock")
		return nil
	}
	g := &guard{Files: f, log: log, lock: before.Lock, floating: &floating{lock: before.Lock, now: f.Now, log: log}}
	if err := g.enter(before.Phase); err != nil {
		return err
	}
	g.readTerm()
	if before.Phase != Stopping {
		log.WithField("reason", g.serve(ctx, before.Phase)).Info("stopping the lock's units")
	}
	return g.stepDown()
}

func (g *guard) enter(phase Phase) error {
	return write(g.path(stateExtension), state{Lock: g.lock, Phase: phase})
}

// readTerm keeps the last expiry if the file is gone.
func (g *guard) readTerm() {
	term := g.Term()
	if term.Lock.Name == "" {
		g.term.Ending = true
		return
	}
	g.term = term
}

// reasonToStop returns "" while the units may run.
func (g *guard) reasonToStop(ctx context.Context) string {
	switch {
	case g.term.Ending:
		return "noded is giving the lock up"
	case !g.term.Running(g.Now()):
		return "noded has not renewed the lock in time"
	case !g.term.Lock.SameWork(g.lock):
		return "the lock's file has changed"
	case ctx.Err() != nil:
		return "the guard was told to stop"
	}
	return ""
}

// serve returns why the units have to stop.
func (g *guard) serve(ctx context.Context, phase Phase) string {
	if reason := g.reasonToStop(ctx); reason != "" {
		return reason
	}
	if err := os.WriteFile(g.heldFile(), nil, 0o644); err != nil {
		return err.Error()
	}
	starting, cancel := context.WithCancel(ctx)
	defer cancel()
	var started <-chan struct{}
	impatient := time.After(readyWithin)
	if phase == Starting {
		g.log.Info("starting the lock's units")
		g.floating.delayConnections()
		g.floating.keep(g.term) // first, so that the units can bind the addresses
		started = background(func() { g.start(starting) })
	}
	for {
		g.floating.keep(g.term)
		g.floating.announce()
		select {
		case <-impatient:
			g.floating.admitConnections()
		case <-started:
			started, impatient = nil, nil
			g.floating.admitConnections()
			if err := g.enter(Active); err != nil {
				return err.Error()
			}
		case <-time.After(tick):
		}
		g.readTerm()
		if reason := g.reasonToStop(ctx); reason != "" {
			return reason
		}
	}
}

func (g *guard) heldFile() string { return filepath.Join(g.Root, lockfile.HeldFile(g.Name)) }

// start returns when the units have started and their services work, or have had their time.
func (g *guard) start(ctx context.Context) {
	_, _ = g.onUnits(ctx, "reset-failed", g.lock.Guarded()) // a unit that is not loaded has nothing to reset
	if _, err := g.onUnits(ctx, "start", g.lock.Units); err != nil {
		g.log.WithError(err).Warn("a unit has not started") // noded reports it
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	unready := func(r drainer.Result) bool { return r.Kind == drainer.Service && r.Lock == g.Name && r.Problem != "" }
	for ctx.Err() == nil {
		results, err := drainer.Client{Root: g.Root}.Check(ctx)
		if err == nil && !slices.ContainsFunc(results, unready) {
			return
		}
		time.Sleep(tick)
	}
}

// stepDown stops the units as systemd would, but only until the term's killAt.
func (g *guard) stepDown() error {
	if err := remove(g.heldFile()); err != nil {
		return err
	}
	if err := g.enter(Stopping); err != nil {
		g.log.WithError(err).Warn("cannot write the state") // any phase keeps noded waiting
	}
	units := g.lock.Guarded()
	if g.term.Removed {
		ctx, cancel := context.WithTimeout(context.Background(), g.term.stopAt()-g.Now())
		units = g.withoutEnabled(ctx, units)
		cancel()
	}
	g.floating.delayConnections()
	planned := g.term.Ending && len(g.lock.Addresses) > 0
	g.untilKill(func(ctx context.Context) {
		if planned {
			time.Sleep(lastRequests)
		}
		g.stop(ctx, units)
	})
	keepsUnits := len(units) < len(g.lock.Guarded())
	addressErr := g.floating.remove()
	for !g.kill(units, !keepsUnits) {
		time.Sleep(tick)
	}
	if addressErr != nil {
		return fmt.Errorf("cannot give up the lock: %w", addressErr)
	}
	g.floating.admitConnections()
	g.log.Info("nothing of the lock is left on this node")
	return remove(g.path(stateExtension))
}

// untilKill runs work, and cancels it at the term's killAt.
func (g *guard) untilKill(work func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := background(func() { work(ctx) })
	for g.Now() < g.term.killAt() {
		g.floating.keep(g.term)
		select {
		case <-done:
			return
		case <-time.After(min(tick, g.term.killAt()-g.Now())):
		}
		g.readTerm()
	}
	g.log.Warn("the lock is about to expire; killing its units")
}

// background closes its result when work has returned.
func background(work func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	return done
}
