package watch

import (
	"bytes"
	"sync/atomic"

	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// Changes is what happened in the range of a watcher. All watchers of a range share it.
type Changes struct {
	Versions []*mvcc.Version // in order; of one revision all or none
	// Rev says how far this goes: up to there, nothing else has happened in the range.
	Rev int64
	// Compacted is not 0 when a part of what the watcher wants is gone; the history starts
	// there now. The watcher gets no more.
	Compacted int64
	encoded   [Encodings]atomic.Pointer[[]byte]
}

// Encodings is how many forms of the same changes can be kept.
const Encodings = 8

// Encoded returns the changes in one of several forms. What encode returns for it is kept
// for the other watchers of the range, and must not be changed.
func (c *Changes) Encoded(form int, encode func([]*mvcc.Version) []byte) []byte {
	if data := c.encoded[form].Load(); data != nil {
		return *data
	}
	data := encode(c.Versions) // somebody else may do the same now: no harm
	c.encoded[form].Store(&data)
	return data
}

// What a watcher is given at once: whole revisions, until one of these is reached.
const (
	maxVersions = 1000
	maxBytes    = 1 << 20
)

func tooMany(versions []*mvcc.Version) bool {
	size := 0
	for _, v := range versions {
		size += v.Size()
	}
	return len(versions) > maxVersions || size > maxBytes
}

// A Stream is one consumer with any number of watchers. One goroutine uses it.
type Stream struct {
	hub      *Hub
	ready    []*Watcher // have something new; protected by the hub
	behind   []*Watcher // have to read from the history
	watchers map[*Watcher]struct{}
	signal   chan struct{}
}

// A Watcher wants the changes of a range of keys.
type Watcher struct {
	Tag    any // the caller's
	stream *Stream
	group  *group
	start  int64 // first revision that it wants

	// Protected by the hub:
	at     int      // in the group
	queued bool     // in the stream's ready
	first  int64    // when queued: the revision where the news begin
	last   int64    // where the newest end
	spared *history // when queued: what a compaction has taken since; see spare
	fresh  *Changes // when queued: all of them, nil to read the history

	// The stream's goroutine's:
	next   int64       // first revision that it was not given
	behind atomic.Bool // in the stream's behind; Slow reads it too
	now    *Changes
	until  int64    // last, as of the view that is being served
	old    *history // spared, while next is in it
}

// NewStream returns a stream without watchers. The caller closes it.
func (h *Hub) NewStream() *Stream {
	return &Stream{hub: h, watchers: map[*Watcher]struct{}{}, signal: make(chan struct{}, 1)}
}

func (s *Stream) wake() {
	tasks.Wake(s.signal)
}

// Ready returns a channel that yields when there may be something to Serve.
func (s *Stream) Ready() <-chan struct{} { return s.signal }

// Watch adds a watcher of the keys in [from, to), from revision rev on, in the past or in
// the future; 0 is from now on. A nil to is after all keys.
func (s *Stream) Watch(from, to []byte, rev int64, tag any) *Watcher {
	h := s.hub
	h.Publish() // or the watcher would get what is already known
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ranges.empty() {
		h.view = h.source.View()
		tasks.Wake(h.first)
	}
	if rev == 0 {
		rev = h.view.Rev + 1
	}
	g := h.ranges.get(from, to)
	w := &Watcher{Tag: tag, stream: s, group: g, start: rev, at: len(g.watchers), next: rev}
	g.watchers = append(g.watchers, w)
	s.watchers[w] = struct{}{}
	if rev <= h.view.Rev {
		w.last = h.view.Rev
		w.behind.Store(true)
		s.behind = append(s.behind, w)
		s.wake()
	}
	return w
}

// Cancel ends a watcher.
func (s *Stream) Cancel(w *Watcher) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.cancel(w)
}

func (s *Stream) cancel(w *Watcher) {
	if _, ok := s.watchers[w]; !ok {
		return
	}
	delete(s.watchers, w)
	g := w.group
	last := g.watchers[len(g.watchers)-1]
	g.watchers[w.at], last.at = last, w.at
	g.watchers[len(g.watchers)-1] = nil
	g.watchers = g.watchers[:len(g.watchers)-1]
	if len(g.watchers) == 0 {
		s.hub.ranges.remove(g)
	}
	if s.hub.ranges.empty() {
		s.hub.view = nil
	}
}

// Close ends all watchers of the stream.
func (s *Stream) Close() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for w := range s.watchers {
		s.cancel(w)
	}
}

// Serve gives every watcher what is new for it, if anything, once. Afterwards all of them
// have everything up to revision rev, but for those that are Behind. If there are any, the
// stream is Ready again at once. An error of deliver ends it.
func (s *Stream) Serve(deliver func(*Watcher, *Changes) error) (rev int64, err error) {
	s.hub.mu.RLock()
	view, ready := s.hub.view, s.ready
	if view == nil {
		view = s.hub.source.View()
	}
	s.ready = nil
	for _, w := range ready {
		w.now, w.fresh, w.queued = w.fresh, nil, false
		if !w.behind.Load() {
			w.next, w.old = max(w.next, w.first), w.spared
		}
		w.until, w.spared = w.last, nil
	}
	for _, w := range s.behind {
		w.until = w.last
	}
	s.hub.mu.RUnlock()

	behind := s.behind
	s.behind = nil
	for _, w := range ready {
		if w.behind.Load() {
			continue // it comes below
		}
		if err := s.serve(w, view, w.now, deliver); err != nil {
			return 0, err
		}
		w.now = nil
	}
	for _, w := range behind {
		w.behind.Store(false)
		w.now = nil
		if err := s.serve(w, view, nil, deliver); err != nil {
			return 0, err
		}
	}
	if len(s.behind) > 0 {
		s.wake()
	}
	return view.Rev, nil
}

func (s *Stream) serve(w *Watcher, view *mvcc.View, c *Changes, deliver func(*Watcher, *Changes) error) error {
	if _, ok := s.watchers[w]; !ok {
		return nil
	}
	if c == nil {
		if c = w.read(view); c.Compacted != 0 {
			s.Cancel(w)
			return deliver(w, c)
		}
	}
	w.next = max(w.next, c.Rev+1)
	if w.next > w.until { // nothing else has happened in its range
		w.next = max(w.next, view.Rev+1)
	}
	if w.old != nil && w.next > w.old.last {
		w.old = nil
	}
	if w.next <= view.Rev {
		w.behind.Store(true)
		s.behind = append(s.behind, w)
	}
	if len(c.Versions) == 0 {
		return nil
	}
	return deliver(w, c)
}

// read takes the next changes for w from the history.
func (w *Watcher) read(view *mvcc.View) *Changes {
	history, err := view.Changes(w.next)
	c, size := &Changes{Rev: view.Rev}, 0
	switch {
	case err == nil:
	case w.old != nil && w.next >= w.old.first:
		history, c.Rev = w.old.since(w.next), w.old.last
	default:
		return &Changes{Compacted: view.Oldest()}
	}
	for _, v := range history {
		if bytes.Compare(v.Key(), w.group.from) < 0 || w.group.to != nil && bytes.Compare(v.Key(), w.group.to) >= 0 {
			continue
		}
		if n := len(c.Versions); (n >= maxVersions || size >= maxBytes) && c.Versions[n-1].Mod != v.Mod {
			c.Rev = c.Versions[n-1].Mod
			break
		}
		c.Versions = append(c.Versions, v)
		size += v.Size()
	}
	return c
}

// Behind says whether there is more for w than it was given last time.
func (w *Watcher) Behind() bool { return w.behind.Load() }

// Start returns the first revision that w wants.
func (w *Watcher) Start() int64 { return w.start }
