package backup

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

// A Status says how the backups stand, as far as this member knows.
type Status struct {
	Active   bool          // this member takes them; the rest is zero otherwise, but for Failures
	Revision int64         // the newest that can be restored
	Snapshot time.Time     // of the newest one
	Lag      time.Duration // the age of the oldest write that is not in a usable backup
	Failures uint64        // since the start
	Problem  string        // of the last attempt at any task; empty if all is well
	// IsExposed says that a remote target gets the backups unencrypted.
	IsExposed bool
}

type task int

const (
	logTask task = iota
	snapshotTask
	pruneTask
	tasks
)

// health is the state behind Status.
type health struct {
	mu       sync.Mutex
	active   bool
	snapshot *catalog.Object // the newest of the chain; nil while its logs are of no use
	log      catalog.Object  // the newest
	waiting  time.Time       // since when a write has been waiting to be shipped; zero if none has
	exposed  time.Time       // since when there has been no usable chain; zero if there is one
	failures uint64
	problems [tasks]string
}

func (h *health) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *health) lead(now time.Time) {
	h.change(func() {
		if !h.active {
			h.active, h.exposed = true, now
		}
	})
}

func (h *health) follow() {
	h.change(func() {
		h.active, h.snapshot, h.problems = false, nil, [tasks]string{}
		h.waiting, h.exposed = time.Time{}, time.Time{}
	})
}

// begin notes the start of a session, with the last snapshot of a chain that it continues.
func (h *health) begin(snapshot *catalog.Object) {
	h.change(func() {
		h.snapshot = snapshot
		switch {
		case snapshot != nil:
			h.exposed = time.Time{}
		case h.exposed.IsZero() && !h.waiting.IsZero():
			h.exposed = h.waiting
		case h.exposed.IsZero():
			h.exposed = time.Now()
		}
	})
}

func (h *health) pending(since time.Time) { h.change(func() { h.waiting = since }) }

func (h *health) shipped(log catalog.Object) {
	h.change(func() { h.log, h.waiting = log, time.Time{} })
}

func (h *health) snapshotTaken(snapshot catalog.Object) {
	h.change(func() { h.snapshot, h.exposed = &snapshot, time.Time{} })
}

// report notes how a task ended, and logs a problem once. A task that was called off has none.
func (s *Shipper) report(ctx context.Context, t task, err error) {
	if ctx.Err() == context.Canceled {
		return
	}
	var before, now string
	if err != nil {
		now = err.Error()
	}
	s.health.change(func() {
		before, s.health.problems[t] = s.health.problems[t], now
		if err != nil {
			s.health.failures++
		}
	})
	switch {
	case before == "" && now != "":
		s.config.Log.WithError(err).Warn("the backup is failing")
	case before != "" && now == "":
		s.config.Log.Info("the backup works again")
	}
}

// Status may be called from any goroutine.
func (s *Shipper) Status() Status {
	h := &s.health
	h.mu.Lock()
	defer h.mu.Unlock()
	status := Status{Active: h.active, Failures: h.failures}
	if h.snapshot != nil {
		status.Snapshot, status.Revision = h.snapshot.Time, h.snapshot.Revision
		status.IsExposed = s.exposesStore()
		if h.log.Chain == h.snapshot.Chain {
			status.Revision = max(status.Revision, h.log.Revision)
		}
	}
	for _, since := range []time.Time{h.waiting, h.exposed} {
		if !since.IsZero() {
			status.Lag = max(status.Lag, time.Since(since))
		}
	}
	status.Problem = cmp.Or(h.problems[:]...)
	if late := max(6*s.config.LogInterval, time.Second); status.Problem == "" && status.Lag > late {
		status.Problem = "it is " + status.Lag.Round(time.Second).String() + " behind"
	}
	return status
}
