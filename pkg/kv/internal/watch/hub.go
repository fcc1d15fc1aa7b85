// Package watch brings the changes of the store to those who watch it. It knows which
// watcher wants which keys, and how far each has got. There are no queues: the store keeps
// its history, so a watcher that is slow reads from there when it has time. It
// holds up neither the writers nor other watchers, and costs the same however far behind
// it is.
//
// The APIs of the store use it: one Stream for each client that watches, or Wait for
// somebody who wants the next change only.
package watch

import (
	"context"
	"sync"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A Source is the store that is watched. Changed returns a channel that is closed at the
// next change; who wants to miss none gets it BEFORE the view.
type Source interface {
	View() *mvcc.View
	Changed() <-chan struct{}
}

// A Hub is between one store and all its watchers.
type Hub struct {
	source Source
	mu     sync.RWMutex
	view   *mvcc.View // the newest that the watchers were told of; nil without any, or it would pin an old store
	ranges ranges
	first  chan struct{} // of one: there is a watcher again
}

// New returns a hub for a store.
func New(source Source) *Hub {
	return &Hub{source: source, ranges: ranges{keys: map[string]*group{}}, first: make(chan struct{}, 1)}
}

// Run tells the watchers of every change until the context ends. Without any, it sleeps.
func (h *Hub) Run(ctx context.Context) {
	for {
		if !h.watched() {
			select {
			case <-h.first:
			case <-ctx.Done():
				return
			}
		}
		changed := h.source.Changed()
		h.Publish()
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (h *Hub) watched() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return !h.ranges.empty()
}

// Watchers returns how many there are.
func (h *Hub) Watchers() (n int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for g := range h.ranges.all() {
		n += len(g.watchers)
	}
	return n
}

// Slow returns how many watchers have to catch up from the history.
func (h *Hub) Slow() (n int) {
	h.mu.Lock() // Serve changes its watchers under the read lock
	defer h.mu.Unlock()
	for g := range h.ranges.all() {
		for _, w := range g.watchers {
			if w.Behind() || w.queued && w.fresh == nil {
				n++
			}
		}
	}
	return n
}

// Publish tells the watchers what has happened up to now. It waits for none of them.
func (h *Hub) Publish() {
	for _, s := range h.tell(h.source.View()) {
		s.wake()
	}
}

// Replace lets go of the store while load makes its successor, so that both need not fit in memory.
// All watchers wait meanwhile.
func (h *Hub) Replace(load func() *mvcc.View) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var told int64
	if h.view != nil {
		told, h.view = h.view.Rev, nil
	}
	view := load()
	if told == 0 {
		return
	}
	h.view = &mvcc.View{Rev: told, Compacted: view.Compacted}
	for _, s := range h.tellLocked(view) {
		s.wake()
	}
}

// tell returns the streams that had nothing to do before.
func (h *Hub) tell(view *mvcc.View) (woken []*Stream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.tellLocked(view)
}

func (h *Hub) tellLocked(view *mvcc.View) (woken []*Stream) {
	if h.view == nil {
		return nil
	}
	if view.Rev < h.view.Rev || view.Compacted < h.view.Compacted {
		return nil // somebody else was faster
	}
	if view.Compacted > h.view.Compacted {
		h.spare(h.view, view.Oldest())
	}
	since := h.view.Rev + 1
	h.view = view
	versions, err := view.Changes(since)
	if err != nil {
		// The state came from another member, without what led to it.
		for g := range h.ranges.all() {
			woken = g.tell(nil, since, view.Rev, woken)
		}
		return woken
	}
	var touched []*group
	for _, v := range versions {
		for g := range h.ranges.holding(v.Key()) {
			if g.changes == nil {
				touched = append(touched, g)
			}
			g.changes = append(g.changes, v)
		}
	}
	for _, g := range touched {
		var changes *Changes
		if !tooMany(g.changes) {
			changes = &Changes{Versions: g.changes, Rev: view.Rev}
		}
		woken = g.tell(changes, g.changes[0].Mod, g.changes[len(g.changes)-1].Mod, woken)
		g.changes = nil
	}
	return woken
}

// tell notes that there is something new for the watchers of a group, between two
// revisions. Without changes they look for themselves.
func (g *group) tell(changes *Changes, first, last int64, woken []*Stream) []*Stream {
	for _, w := range g.watchers {
		if last < w.start {
			continue
		}
		w.last = last
		if w.queued {
			w.fresh = nil
			continue
		}
		w.queued, w.first, w.fresh = true, max(first, w.start), changes
		if first < w.start {
			w.fresh = nil
		}
		if len(w.stream.ready) == 0 {
			woken = append(woken, w.stream)
		}
		w.stream.ready = append(w.stream.ready, w)
	}
	return woken
}

// Wait returns the next changes of keys in [from, to), as soon as there are some, from
// revision rev on; 0 is from now on. A nil to is after all keys. It fails with
// mvcc.ErrCompacted when that revision is no longer there.
func (h *Hub) Wait(ctx context.Context, from, to []byte, rev int64) (*Changes, error) {
	s := h.NewStream()
	defer s.Close()
	s.Watch(from, to, rev, nil)
	for {
		var found *Changes
		s.Serve(func(_ *Watcher, c *Changes) error {
			found = c
			return nil
		})
		switch {
		case found != nil && found.Compacted != 0:
			return nil, mvcc.ErrCompacted
		case found != nil:
			return found, nil
		}
		select {
		case <-s.Ready():
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
