package watch

import (
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

type polled struct{ *mvcc.Store }

func (polled) Changed() <-chan struct{} { return nil }

func compactAll(t *testing.T, store *mvcc.Store, h *Hub) {
	h.Publish()
	if _, err := store.Compact(store.View().Rev); err != nil {
		t.Fatal(err)
	}
	h.Publish()
}

func drain(t *testing.T, s *Stream) (events int, cancelled bool) {
	for len(s.Ready()) > 0 {
		<-s.Ready()
		_, err := s.Serve(func(_ *Watcher, c *Changes) error {
			events += len(c.Versions)
			cancelled = cancelled || c.Compacted != 0
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return events, cancelled
}

func TestCompactionSparesWatchersThatWereUpToDate(t *testing.T) {
	for _, row := range []struct {
		rounds, watched, others int // in each round, before the stream's turn
		cancelled               bool
	}{
		{1, 1, 5, false}, {3, 2, 5, false}, {1, 3 * maxVersions, 5, false}, {1, 0, 2 * maxSparedVersions, false},
		{1, 1, 2 * maxSparedVersions, false}, {1, 2 * maxSparedVersions, 0, true},
	} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			store := mvcc.New()
			h := New(polled{store})
			s := h.NewStream()
			s.Watch([]byte("a"), []byte("b"), 0, nil)
			for range row.rounds {
				for range row.watched {
					put(store, "a", "")
				}
				h.Publish()
				for range row.others {
					put(store, "z", "")
				}
			}
			compactAll(t, store, h)
			put(store, "z", "")
			compactAll(t, store, h)
			events, cancelled := drain(t, s)
			if cancelled != row.cancelled || !cancelled && events != row.rounds*row.watched {
				t.Errorf("%d events; cancelled: %t", events, cancelled)
			}
		})
	}
}

func TestIdleHubHoldsNoOldStore(t *testing.T) {
	for _, watchedOnce := range []bool{false, true} {
		store := mvcc.New()
		put(store, "a", "old")
		first, _ := store.View().Get([]byte("a"), 0)
		old := weak.Make(first)
		h := New(polled{store})
		if watchedOnce {
			s := h.NewStream()
			s.Watch([]byte("a"), nil, 0, nil)
			s.Close()
		}
		put(store, "a", "new")
		if _, err := store.Compact(3); err != nil {
			t.Fatal(err)
		}
		runtime.GC()
		if old.Value() != nil {
			t.Errorf("watched once: %t; a compacted version is still in memory", watchedOnce)
		}
		runtime.KeepAlive(h)
	}
}

// An earlier release did not store the deletions of the revision that it compacted at.
func TestWatchFromAnIncompleteRevisionIsCancelled(t *testing.T) {
	kept := mvcc.NewVersion([]byte("b"), nil, 2, 2, 0, 1, 0)
	second := mvcc.NewVersion([]byte("c"), nil, 4, 4, 1, 1, 0)
	for _, versions := range [][]*mvcc.Version{{kept}, {kept, second}} {
		s := New(polled{mvcc.Load(versions, 4, 4)}).NewStream()
		s.Watch([]byte("a"), nil, 4, nil)
		if events, cancelled := drain(t, s); events > 0 || !cancelled {
			t.Errorf("with %d versions: %d events; cancelled: %t", len(versions), events, cancelled)
		}
	}
}
