package engine

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// Waits between the attempts at a clean-up that fails.
const firstRetry, lastRetry = time.Second, time.Minute

// pluginsAtOnce bounds the network plugins that run in the background. After a power cut, every
// pod of the node needs one.
const pluginsAtOnce = 8

// leftovers are the clean-ups that have failed or are stuck. Warnings lists them, and they never
// keep the engine from serving.
type leftovers struct {
	mu     sync.Mutex
	causes map[string]error // by what is left, such as "container ID"
}

// note records the outcome of a clean-up.
func (l *leftovers) note(what string, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cause == nil {
		delete(l.causes, what)
		return
	}
	if l.causes == nil {
		l.causes = map[string]error{}
	}
	l.causes[what] = cause
}

func (l *leftovers) warnings() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for what, cause := range l.causes {
		all = append(all, fmt.Sprintf("cannot clean up %s yet: %v", what, cause))
	}
	return all
}

func containerLeftover(id string) string { return "container " + id }

// retry repeats a clean-up in the background until it succeeds.
func (e *Engine) retry(what string, attempt func() error) {
	e.tasks.Go(func() {
		for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
			err := attempt()
			if e.ctx.Err() != nil {
				return
			}
			e.leftovers.note(what, err)
			if err == nil {
				return
			}
			if wait == firstRetry {
				e.config.Log.WithError(err).WithField("leftover", what).Warn("cannot clean up; retrying in the background")
			}
			if !clock.Sleep(e.ctx, wait) {
				return
			}
		}
	})
}

// tidy runs a clean-up now, and retries it if it fails.
func (e *Engine) tidy(what string, attempt func() error) {
	err := attempt()
	if err != nil {
		e.leftovers.note(what, err)
		e.retry(what, attempt)
	}
}

// settleLater removes in the background what a container that does not run has left.
func (e *Engine) settleLater(c *Container) {
	if c.settling.Swap(true) {
		return
	}
	e.retry(containerLeftover(c.Record().ID), func() error {
		err := e.settleInBackground(c)
		c.settling.Store(err != nil)
		return err
	})
}

func (e *Engine) settleInBackground(c *Container) error {
	r := c.Record()
	if now, err := e.Find(r.ID); err == nil && now != c { // a migration has brought one with its ID
		return nil
	}
	if r.More.Outside {
		select {
		case e.plugins <- struct{}{}:
			defer func() { <-e.plugins }()
		case <-e.ctx.Done():
			return errClosed
		}
	}
	return e.untilClosed(func() error { return e.Settle(c) })
}

// untilClosed runs a step that cannot be cancelled, and abandons it when the engine closes. A
// plugin or a file system that hangs must not delay the next engine, which repeats the step.
func (e *Engine) untilClosed(step func() error) error {
	if e.ctx.Err() != nil {
		return errClosed
	}
	done := make(chan error, 1)
	go func() { done <- step() }()
	select {
	case err := <-done:
		return err
	case <-e.ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(time.Second):
		return errClosed
	}
}

var errClosed = errors.New("the daemon is shutting down")
