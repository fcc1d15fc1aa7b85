package standby

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

const (
	// busyPause is the time between rounds while units start or stop.
	busyPause = 250 * time.Millisecond
	// successorWithin is how long a drain waits for the next holder's units.
	successorWithin = time.Minute
)

// A wish is what the rest of noded wants of a candidate.
type wish struct {
	lock    lockfile.Lock
	removed bool
	drain   Drain
}

func (w wish) differs(other wish) bool {
	sameLock := w.lock.SameWork(other.lock) && w.lock.TTL == other.lock.TTL
	return !sameLock || w.removed != other.removed || w.drain != other.drain
}

// An outcome is what a round has found.
type outcome struct {
	wish    wish // that the round acted on
	holder  bool
	moving  bool // the lock is on its way to another node
	problem error
	ofUnits bool // the problem is that of the holder's units
}

// A candidate is this node in the queue of one lock. It works in rounds, on one goroutine, and
// leaves whatever may block on systemd to its host.
type candidate struct {
	locks *Locks
	files fence.Files
	log   *logrus.Entry
	begin func()
	wake  chan struct{}

	place    queueKey
	host     *host
	yielding bool      // it has begun to give the lock up, and must finish that
	yielded  time.Time // when it last stopped its units for a successor
	barred   bool      // it stays out of the queue

	mu   sync.Mutex
	wish wish
	last outcome
}

func newCandidate(l *Locks, w wish) *candidate {
	name := w.lock.Name
	c := &candidate{locks: l, wish: w, files: fence.Files{Root: l.Root, Name: name, System: l.System}, log: l.Log.WithField("lock", name), wake: make(chan struct{}, 1)}
	c.place = queueKey{store: l.Store, prefix: lockqueue.Prefix(name), key: lockqueue.Key(name, l.Node, l.BootID)}
	c.host = newHost(c)
	return c
}

func (c *candidate) want(change func(*wish)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.wish
	change(&c.wish)
	if c.wish.differs(before) {
		tasks.Wake(c.wake)
		tasks.Wake(c.host.wake)
	}
}

func (c *candidate) wanted() wish {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wish
}

func (c *candidate) seen() outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

func (c *candidate) state() State {
	w, last := c.wanted(), c.seen()
	holds := c.files.Phase() != fence.Idle
	unnoticed := holds && w.drain == Drained && last.wish.drain != Drained
	return State{Lock: w.lock, Holds: holds, Moving: unnoticed || last.moving, Problem: last.problem}
}

func (c *candidate) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel()
	helpers.Go(func() { c.host.run(ctx) })
	helpers.Go(func() { c.place.watch(ctx, c.wake) })
	for ctx.Err() == nil {
		w := c.wanted()
		now, gone := c.round(ctx, w)
		if gone && c.locks.forget(c) {
			return
		}
		pause := w.lock.TTL / 10
		if c.publish(now) {
			pause = busyPause
		}
		select {
		case <-ctx.Done():
		case <-c.wake:
		case <-cadence.Next(pause):
		}
	}
	c.leaveIfIdle(ctx)
}

// publish keeps the outcome of a round, and reports whether the guard is about to change its phase.
func (c *candidate) publish(now outcome) (busy bool) {
	c.mu.Lock()
	before := c.last
	c.last = now
	c.mu.Unlock()
	if now.holder != before.holder {
		c.log.WithField("holder", now.holder).Info("this node's part in a lock has changed")
	}
	newProblem := fmt.Sprint(now.problem) != fmt.Sprint(before.problem)
	if newProblem && now.problem != nil {
		c.log.WithError(now.problem).Warn("a lock has a problem")
	}
	if newProblem || now.holder != before.holder || now.moving != before.moving {
		c.locks.Changed()
	}
	settled := fence.Idle
	if now.holder {
		settled = fence.Active
	}
	return c.yielding || c.files.Phase() != settled
}

// round renews the node's place, and acts on the queue. gone says that a removed lock has left nothing.
func (c *candidate) round(ctx context.Context, w wish) (now outcome, gone bool) {
	ctx, cancel := context.WithTimeout(ctx, min(w.lock.TTL/5, 5*time.Second))
	defer cancel()
	report := c.host.report()
	idle := c.files.Phase() == fence.Idle
	known := report.prepared(w) && w.drain != Unknown
	switch {
	case w.removed && known, w.removed && idle:
		c.yielding = true
	case idle && !known && !c.place.taken():
		return outcome{problem: report.problem}, false
	}
	now = outcome{wish: w, problem: report.problem, ofUnits: report.ofUnits}
	if c.yielding {
		left, err := c.yield(ctx, w)
		if err != nil {
			now.problem, now.ofUnits = err, false
			return now, left && w.removed // the key will expire
		}
		if left && w.removed {
			return now, known
		}
	}
	err := c.recheckBar(ctx)
	if err == nil && !c.barred {
		err = c.queue(ctx, w, report, &now)
	}
	if err != nil {
		now.problem, now.ofUnits = err, false
	}
	return now, false
}

// recheckBar lets a barred candidate queue again, if a revert has brought its services back.
func (c *candidate) recheckBar(ctx context.Context) error {
	if !c.barred {
		return nil
	}
	barred, err := c.locks.IsBarred(ctx, c.files.Name)
	if err == nil {
		c.barred = barred
	}
	return err
}

// queue extends the term if a quorum confirms that this node holds the lock.
func (c *candidate) queue(ctx context.Context, w wish, report report, now *outcome) error {
	claim := lockqueue.Candidacy{Active: c.files.Phase() == fence.Active, Unfit: report.unfit, Addresses: w.lock.Addresses}
	if w.drain == Drained {
		claim.Unfit = "drained"
	}
	term := c.files.Term()
	expires := c.files.Now() + w.lock.TTL
	if term.Expires > expires { // the TTL has become shorter
		term.Lock.TTL, term.Expires = w.lock.TTL, expires
		if err := c.files.SetTerm(term); err != nil {
			return err
		}
	}
	queue, err := c.place.renew(ctx, w.lock.TTL, claim)
	if err != nil {
		return fmt.Errorf("cannot renew the lock, so its units may not run here: %w", err)
	}
	role := queue.Role(c.place.key)
	if role == lockqueue.Wait {
		successorActive := len(queue) > 0 && queue[0].Active
		if successorActive {
			c.yielded = time.Time{}
		}
		now.moving = time.Since(c.yielded) < successorWithin
		return c.endTerm()
	}
	if !term.Running(c.files.Now()) && !c.yielding { // AFTER the node is in the queue, where the coordinator sees it
		barred, err := c.locks.IsBarred(ctx, c.files.Name)
		if err != nil || barred {
			c.barred, c.yielding = barred, barred
			return err
		}
	}
	c.yielding = c.yielding || role == lockqueue.Yield
	now.holder, now.moving = true, c.yielding
	next := fence.Term{Lock: w.lock, Expires: expires, Ending: c.yielding, Removed: w.removed}
	if !report.prepared(w) && term.Lock.Name != "" {
		next.Lock.Units, next.Lock.Addresses = term.Lock.Units, term.Lock.Addresses // until systemd has the new drop-ins
	}
	if err := c.files.SetTerm(next); err != nil {
		return err
	}
	if c.files.Phase() == fence.Idle {
		tasks.Wake(c.host.wake)
	}
	return nil
}

// endTerm makes a guard stop the units, and keeps the next one from starting any.
func (c *candidate) endTerm() error {
	term := c.files.Term()
	if term.Lock.Name == "" {
		return nil
	}
	term.Ending, term.Removed = true, c.wanted().removed
	if err := c.files.SetTerm(term); err != nil {
		return err
	}
	if c.files.Phase() != fence.Idle {
		return nil
	}
	return c.files.RemoveTerm()
}

// yield leaves the queue AFTER the guard has ended. Until then the rounds go on renewing the lock.
// idle says that nothing runs here any more.
func (c *candidate) yield(ctx context.Context, w wish) (idle bool, err error) {
	if err := c.endTerm(); err != nil {
		return false, err
	}
	if c.files.Phase() != fence.Idle {
		if !w.removed {
			c.yielded = time.Now()
		}
		return false, nil
	}
	if err := c.place.leave(ctx); err != nil {
		return true, fmt.Errorf("cannot give up the lock: %w", err)
	}
	c.yielding = false
	return true, nil
}

// leaveIfIdle spares the other nodes the wait for the lease. A holder keeps its lock, for the next noded.
func (c *candidate) leaveIfIdle(ctx context.Context) {
	if c.files.Phase() != fence.Idle {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = c.yield(ctx, c.wanted()) // otherwise the key expires
}
