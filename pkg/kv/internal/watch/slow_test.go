package watch

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// unannounced is a store whose changes the test publishes itself.
type unannounced struct{ *mvcc.Store }

func (unannounced) Changed() <-chan struct{} { return nil }

func TestCountOfSlowWatchers(t *testing.T) {
	store := mvcc.New()
	hub := New(unannounced{store})
	stream := hub.NewStream()
	defer stream.Close()
	stream.Watch([]byte("a"), nil, 0, nil)
	for want := range 2 { // the second change finds the first one unsent
		txn := store.Begin()
		txn.Put([]byte("a"), nil, 0)
		txn.Commit()
		if hub.Publish(); hub.Slow() != want {
			t.Errorf("%d slow watchers, want %d", hub.Slow(), want)
		}
	}
	if _, err := stream.Serve(func(*Watcher, *Changes) error { return nil }); err != nil || hub.Slow() != 0 {
		t.Errorf("%d slow watchers after catching up: %v", hub.Slow(), err)
	}
}
